{{- $service := .Values.service -}}
{{- range list "loadBalancerSourceRanges" "loadBalancerClass" -}}
{{- if and (get $service .) (ne $service.type "LoadBalancer") -}}
{{- fail (printf "service.%s has no effect unless service.type is LoadBalancer" .) -}}
{{- end -}}
{{- end -}}
{{- if and $service.nodePort (eq $service.type "ClusterIP") -}}
{{- fail "service.nodePort needs service.type NodePort or LoadBalancer" -}}
{{- end -}}
{{- $annotations := $service.annotations | default dict | deepCopy -}}
{{- if include "dunlin.hasBackendConfig" . -}}
{{- $_ := set $annotations "cloud.google.com/backend-config" (dict "default" (include "dunlin.name" .) | toJson) -}}
{{- end -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "dunlin.metadata" (list . $service.labels) | nindent 2 }}
  {{- with $annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  {{- if ne $service.type "ClusterIP" }}
  # The limits per address need the client's own.
  externalTrafficPolicy: Local
  {{- end }}
  {{- with $service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  {{- with $service.ipFamilies }}
  ipFamilies: {{ toJson . }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- with $service.loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  selector:
    {{- include "dunlin.roleSelector" (list . (.Values.edges.enabled | ternary "edge" "voter")) | nindent 4 }}
  ports:
    - name: client
      port: {{ $service.port }}
      targetPort: client
      {{- with $service.nodePort }}
      nodePort: {{ . }}
      {{- end }}
    {{- /* Whoever reaches the port for the PROXY protocol can claim any address, so it is not published here. */}}
    {{- range $port, $number := omit (include "dunlin.mqttPorts" . | fromYaml) "mqtt-proxy" }}
    - name: {{ $port }}
      port: {{ $number }}
      targetPort: {{ $port }}
    {{- end }}
