{{- if .Values.edges.enabled -}}
{{- $role := list . "edge" -}}
{{- $replicas := include "dunlin.edgeReplicas" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "dunlin.roleMetadata" $role | nindent 2 }}
  {{- if $replicas }}
  annotations: {dunlin/sets-replicas: "true"}
  {{- end }}
spec:
  {{- with $replicas }}
  replicas: {{ . }}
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
{{- end }}
