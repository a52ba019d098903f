{{- /*
While the voters are stopped, an idle pod holds the volume of each, for `kubectl exec ... dunlin store`.
The StatefulSet's own pods cannot do that: it would turn them back into voters one at a time, and a lone voter is never ready.
*/ -}}
{{- if .Values.voters.stopped -}}
{{- if not .Values.voters.persistence.enabled -}}
{{- fail "voters.stopped needs voters.persistence: these voters have no volumes, and would lose their history." -}}
{{- end -}}
{{- $name := include "dunlin.name" . -}}
{{- $own := include "dunlin.podValues" (list . "voter") | fromYaml -}}
{{- $values := list . $own -}}
{{- range until (int .Values.voters.count) }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-volume-{{ . }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- mergeOverwrite (include "dunlin.labels" $ | fromYaml) $own.podLabels | toYaml | nindent 4 }}
    app.kubernetes.io/component: volume
  {{- with $own.podAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "dunlin.podBasics" $values | nindent 2 }}
  # As process 1, sleep ignores SIGTERM.
  terminationGracePeriodSeconds: 1
  containers:
    - name: dunlin
      {{- include "dunlin.containerBasics" $values | nindent 6 }}
      command: [sleep, infinity]
      volumeMounts:
        - {name: data, mountPath: /var/lib/dunlin}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-{{ $name }}-voter-{{ . }}}
{{- end }}
{{- end }}
