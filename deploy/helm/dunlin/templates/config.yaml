apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "dunlin.metadata" . | nindent 2 }}
data:
  dunlin.yaml: |
    {{- toYaml .Values.config | nindent 4 }}
