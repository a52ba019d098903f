{{- if and .Values.edges.enabled .Values.edges.autoscaling.enabled -}}
{{- $scaling := .Values.edges.autoscaling -}}
{{- $memoryPercent := dig "memoryPercent" 75 $scaling | int -}}
{{- $memoryLimit := ((.Values.edges.resources).limits).memory -}}
{{- /* Each edge that goes makes its clients reconnect. */ -}}
{{- $scaleDown := dict "stabilizationWindowSeconds" 600 "policies" (list (dict "type" "Pods" "value" 1 "periodSeconds" 120)) -}}
{{- $behavior := dict "scaleDown" $scaleDown -}}
{{- range $direction, $rules := $scaling.behavior -}}
{{- $_ := set $behavior $direction $rules -}}
{{- end -}}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- include "dunlin.roleMetadata" (list . "edge") | nindent 2 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ include "dunlin.name" . }}-edge}
  {{- with include "dunlin.scalingWarning" . }}
  {{- include "dunlin.comment" . | nindent 2 }}
  {{- end }}
  minReplicas: {{ .Values.edges.count }}
  maxReplicas: {{ max .Values.edges.count $scaling.max }}
  # Only dunlind's container counts: another one may have no requests, which would stop all scaling.
  metrics:
    - type: ContainerResource
      containerResource:
        name: cpu
        container: dunlin
        target: {type: Utilization, averageUtilization: {{ $scaling.cpuPercent }}}
    {{- if and $memoryPercent $memoryLimit }}
    - type: ContainerResource
      containerResource:
        name: memory
        container: dunlin
        target:
          type: AverageValue
          averageValue: {{ div (mul (include "dunlin.bytes" $memoryLimit) $memoryPercent) 102400 }}Ki
    {{- end }}
    {{- with $scaling.clientsPerEdge }}
    - type: Pods
      pods:
        metric: {name: dunlin_clients}
        target: {type: AverageValue, averageValue: {{ int . | quote }}}
    {{- end }}
    {{- with $scaling.extraMetrics }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  behavior:
    {{- toYaml $behavior | nindent 4 }}
{{- end }}
