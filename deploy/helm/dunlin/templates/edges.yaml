{{- if .Values.edges.enabled -}}
{{- $role := list . "edge" -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "dunlin.roleMetadata" $role | nindent 2 }}
spec:
  {{- if not .Values.edges.autoscaling.enabled }}
  replicas: {{ .Values.edges.count }}
  {{- end }}
  # The clients of a stopping edge need room elsewhere.
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 25%}
  selector:
    matchLabels:
      {{- include "dunlin.roleSelector" $role | nindent 6 }}
  template:
    {{- include "dunlin.pod" $role | nindent 4 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "dunlin.roleMetadata" $role | nindent 2 }}
spec:
  maxUnavailable: 25%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "dunlin.roleSelector" $role | nindent 6 }}
{{- if .Values.edges.autoscaling.enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- include "dunlin.roleMetadata" $role | nindent 2 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ include "dunlin.name" . }}-edge}
  minReplicas: {{ .Values.edges.count }}
  maxReplicas: {{ .Values.edges.autoscaling.max }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ .Values.edges.autoscaling.cpuPercent }}}
  # Each edge that goes makes its clients reconnect.
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 600
      policies:
        - {type: Pods, value: 1, periodSeconds: 120}
{{- end }}
{{- end }}
