{{- /* The rules take all series that they see for one cluster, so each metric gets this release's matchers. */ -}}
{{- if (.Values.prometheusRule).enabled -}}
{{- $values := .Values.prometheusRule -}}
{{- if not (or $values.selector .Values.serviceMonitor.enabled) -}}
{{- fail "prometheusRule needs serviceMonitor.enabled, or prometheusRule.selector with the labels of your own scrape job, such as job=\"dunlin\"" -}}
{{- end -}}
{{- $name := include "dunlin.name" . -}}
{{- $selector := $values.selector | default (printf "job=\"%s-admin\",namespace=%q" $name .Release.Namespace) -}}
{{- /* Most rules aggregate these labels away, and Alertmanager needs them to route and to tell releases apart. */ -}}
{{- $labels := mergeOverwrite (dict "namespace" .Release.Namespace "dunlin" $name) ($values.alertLabels | default dict) -}}
{{- $disabled := $values.disabled | default list -}}
{{- $unknown := $disabled -}}
{{- $groups := (.Files.Get "files/alerts.yaml" | fromYaml).groups -}}
{{- range $group := $groups -}}
{{- $rules := list -}}
{{- range $group.rules -}}
{{- $unknown = without $unknown .alert -}}
{{- if not (has .alert $disabled) -}}
{{- $marked := regexReplaceAll "\\b(dunlin_\\w+)(?:\\{([^}]*)\\})?" .expr "${1}{<>,${2}}" | replace "<>,}" "<>}" -}}
{{- $rules = append $rules (mergeOverwrite . (dict "expr" (replace "<>" $selector $marked) "labels" $labels)) -}}
{{- end -}}
{{- end -}}
{{- $_ := set $group "rules" $rules -}}
{{- end -}}
{{- with $unknown -}}
{{- fail (printf "prometheusRule.disabled: there is no alert %s; the chart's files/alerts.yaml has the names" (join ", " .)) -}}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "dunlin.metadata" (list . $values.labels) | nindent 2 }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}
