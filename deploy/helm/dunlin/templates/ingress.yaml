{{- with .Values.ingress }}
{{- if .enabled -}}
{{- /* dunlin-client asks /healthz whether a silent peer is alive. */ -}}
{{- $routes := concat (list "/connection" "/emulation" "/events" "/poll" "/healthz") (.api | default false | ternary (list "/api") list) -}}
{{- $prefix := dig "client" "path_prefix" "" $.Values.config | toString | trimSuffix "/" -}}
{{- if contains "${" $prefix -}}
{{- fail "the Ingress lists its paths, so config.client.path_prefix cannot be a variable; write the prefix itself" -}}
{{- end -}}
{{- $paths := list -}}
{{- range $routes -}}
{{- $paths = append $paths (print $prefix .) -}}
{{- /* With the prefix /events, the path /events would also publish /events/api. */ -}}
{{- if not (hasPrefix (print . "/") (print $prefix "/")) -}}
{{- $paths = append $paths . -}}
{{- end -}}
{{- end -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "dunlin.metadata" (list $) | nindent 2 }}
  {{- with include "dunlin.ingressAnnotations" $ | fromYaml }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if .tlsSecret }}
  tls:
    - hosts: [{{ quote .host }}]
      secretName: {{ quote .tlsSecret }}
  {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          {{- range concat $paths (.extraPaths | default list) | uniq }}
          - path: {{ quote . }}
            pathType: Prefix
            backend:
              service:
                name: {{ include "dunlin.name" $ }}
                port: {name: client}
          {{- end }}
{{- end }}
{{- end }}
