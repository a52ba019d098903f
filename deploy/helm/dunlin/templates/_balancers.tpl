{{/*
The balancers of the clouds check the pods by themselves, and cannot use the readiness probe, which is on the admin
port. That probe must stay there: the client port may be full, or have TLS that the chart cannot see. So each balancer
is told to ask the client port for /healthz. Readiness still decides which pods a balancer is given.
*/}}

{{- define "dunlin.ingressClass" -}}
{{- with .Values.ingress -}}
{{- get (.annotations | default dict) "kubernetes.io/ingress.class" | default .className | default "" -}}
{{- end -}}
{{- end }}

{{/* Not empty if the chart makes a BackendConfig. On GKE, an Ingress without a class is Google's. */}}
{{- define "dunlin.hasBackendConfig" -}}
{{- $class := include "dunlin.ingressClass" . -}}
{{- $isDefault := and (not $class) (.Capabilities.APIVersions.Has "cloud.google.com/v1/BackendConfig") -}}
{{- $own := pick (.Values.service.annotations | default dict) "cloud.google.com/backend-config" "beta.cloud.google.com/backend-config" -}}
{{- if and (.Values.ingress).enabled (or $isDefault (has $class (list "gce" "gce-internal"))) (not $own) }}true{{ end -}}
{{- end }}

{{/* The user's annotations, with those for Azure's or AWS's balancer unless the user has defined its health check. */}}
{{- define "dunlin.ingressAnnotations" -}}
{{- $class := include "dunlin.ingressClass" . -}}
{{- $all := .Values.ingress.annotations | default dict | deepCopy -}}
{{- $names := concat (keys $all) (keys (.Values.service.annotations | default dict)) | join " " -}}
{{- if and (or (regexMatch "^azure.application-gateway" $class) (contains "appgw.ingress.kubernetes.io/" $names)) (not (regexMatch "/health-probe-(path|port|status-codes)" $names)) -}}
{{- $_ := set $all "appgw.ingress.kubernetes.io/health-probe-path" "/healthz" -}}
{{- $_ := set $all "appgw.ingress.kubernetes.io/health-probe-port" "8000" -}}
{{- end -}}
{{- if and (or (eq $class "alb") (contains "alb.ingress.kubernetes.io/" $names)) (not (regexMatch "/(healthcheck-(path|port)|success-codes)" $names)) -}}
{{- $_ := set $all "alb.ingress.kubernetes.io/healthcheck-path" "/healthz" -}}
{{- end -}}
{{- toYaml $all -}}
{{- end }}
