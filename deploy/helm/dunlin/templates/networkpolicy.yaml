{{- $policy := .Values.networkPolicy | default dict -}}
{{- if dig "enabled" true $policy -}}
{{- $prometheus := dict "key" "app.kubernetes.io/name" "operator" "In" "values" (list "prometheus" "prometheus-agent") -}}
{{- $adminFrom := dig "adminFrom" (list (dict "namespaceSelector" dict "podSelector" (dict "matchExpressions" (list $prometheus)))) $policy -}}
# Probes come from the pod's own node, and the preStop hook uses loopback. No policy applies to either.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "dunlin.metadata" (list .) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "dunlin.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # `dunlin status`, `doctor` and `rebalance` in one pod also call the other pods' client and admin ports.
    - from:
        - podSelector:
            matchLabels:
              {{- include "dunlin.selector" . | nindent 14 }}
      ports: [{port: 7946}, {port: 7947}, {port: 7948}, {port: 8000}]
    - ports:
        - {port: 8000}
        {{- $client := .Values.config.client | default dict }}
        {{- $ports := list }}
        {{- range concat (kindIs "slice" $client.listen | ternary $client.listen (list $client.listen)) (list $client.proxy_protocol) }}
        {{- $ports = append $ports (regexFind ":[0-9]+$" (toString .) | trimPrefix ":") }}
        {{- end }}
        {{- range without (compact $ports | uniq) "8000" "0" }}
        - {port: {{ . }}}
        {{- end }}
        {{- range include "dunlin.mqttPorts" . | fromYaml }}
        - {port: {{ . }}}
        {{- end }}
      {{- with $policy.clientFrom }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- with $adminFrom }}
    - ports: [{port: 7948}]
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- with $policy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
