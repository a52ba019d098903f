{{- /* Probes and Services may use either family, also where a pod's IPv6 address is public. */ -}}
{{- $listeners := dict "admin" (dict "listen" ":7948") "client" (dict "listen" ":8000") -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "dunlin.metadata" (list .) | nindent 2 }}
data:
  dunlin.yaml: |
    {{- with include "dunlin.secretsWarning" . }}
    {{- include "dunlin.comment" . | nindent 4 }}
    {{- end }}
    {{- toYaml (mergeOverwrite $listeners .Values.config) | nindent 4 }}
