{{- $role := list . "voter" -}}
{{- $name := printf "%s-voter" (include "dunlin.name" .) -}}
{{- $found := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $running := max (dig "spec" "replicas" 0 $found) (dig "metadata" "annotations" "dunlin/stopped-voters" 0 $found) | int -}}
{{- $count := int .Values.voters.count -}}
{{- $shrunkTo := int .Values.voters.shrunkTo -}}
{{- /* Values outlive an upgrade, so a confirmation counts only in the upgrade that brings it. */ -}}
{{- $stale := eq $count (dig "metadata" "annotations" "dunlin/shrunk-to" 0 $found | int) -}}
{{- if and (lt $count $running) (or $stale (ne $count $shrunkTo)) -}}
{{- $clear := $stale | ternary (printf " The release still has voters.shrunkTo=%d from before, so clear that in an upgrade of its own: --set voters.count=%d,voters.shrunkTo=0." $count $running) "" -}}
{{- fail (printf "voters.count falls from %d to %d, which can cost the majority. First run: kubectl -n %s exec %s-0 -- dunlin voters set %s.%s Then repeat this with --set voters.shrunkTo=%d." $running $count .Release.Namespace $name (include "dunlin.voters" .) $clear $count) -}}
{{- end -}}
{{- if and .Release.IsUpgrade (not $found) -}}
{{- $labels := printf "%s/%s/voter" .Release.Name .Chart.Name -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items -}}
{{- $has := .metadata.labels | default dict -}}
{{- $chart := regexReplaceAll "-[0-9]+[.].*" (get $has "helm.sh/chart") "" -}}
{{- if eq $labels (printf "%s/%s/%s" (get $has "app.kubernetes.io/instance") $chart (get $has "app.kubernetes.io/component")) -}}
{{- fail (printf "this would replace the voters %s by %s, which have empty volumes. Keep nameOverride and fullnameOverride as they were." .metadata.name $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "dunlin.roleMetadata" $role | nindent 2 }}
  annotations:
    dunlin/shrunk-to: {{ quote $shrunkTo }}
  {{- if .Values.voters.stopped }}
    dunlin/stopped-voters: {{ quote $count }}
  {{- end }}
spec:
  replicas: {{ if .Values.voters.stopped }}0{{ else }}{{ $count }}{{ end }}
  serviceName: {{ $name }}
  # A lone voter is never ready, so the first pod must not hold back the others.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels:
      {{- include "dunlin.roleSelector" $role | nindent 6 }}
  template:
    {{- include "dunlin.pod" $role | nindent 4 }}
  {{- with .Values.voters.persistence }}
  {{- if .enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .size }}}
  {{- end }}
  {{- end }}
---
# All peers join by this name. Voters must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "dunlin.roleMetadata" $role | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "dunlin.roleSelector" $role | nindent 4 }}
  ports:
    - {name: gossip, port: 7946, targetPort: gossip}
    - {name: replication, port: 7947, targetPort: replication}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "dunlin.roleMetadata" $role | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "dunlin.roleSelector" $role | nindent 6 }}
