{{- if .Values.serviceMonitor.enabled -}}
{{- $role := list . "admin" -}}
# One service for voters and edges, so that they are one job in Prometheus.
apiVersion: v1
kind: Service
metadata:
  {{- include "dunlin.roleMetadata" $role | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "dunlin.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 7948, targetPort: admin}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "dunlin.metadata" (list . .Values.serviceMonitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "dunlin.roleSelector" $role | nindent 6 }}
  endpoints:
    - port: admin
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # A pod's address changes at each restart. A voter's name does not.
      relabelings:
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
