{{/* Short enough that every pod's name is also a peer's name, of at most 63 bytes. */}}
{{- define "dunlin.name" -}}
{{- $name := contains "dunlin" .Release.Name | ternary .Release.Name (printf "%s-dunlin" .Release.Name) -}}
{{- if gt (len $name) 40 -}}
{{- $name = printf "%s-%s" (trunc 31 $name | trimSuffix "-") (sha256sum $name | trunc 8) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{- define "dunlin.selector" -}}
app.kubernetes.io/name: dunlin
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "dunlin.labels" -}}
{{ include "dunlin.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* These take a list: the root, and "voter" or "edge". */}}
{{- define "dunlin.roleSelector" -}}
{{ include "dunlin.selector" (first .) }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "dunlin.roleMetadata" -}}
name: {{ include "dunlin.name" (first .) }}-{{ last . }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "dunlin.labels" (first .) | nindent 2 }}
  app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "dunlin.metadata" -}}
name: {{ include "dunlin.name" . }}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "dunlin.labels" . | nindent 2 }}
{{- end }}

{{- define "dunlin.voters" -}}
{{- $names := list -}}
{{- range until (int .Values.voters.count) -}}
{{- $names = append $names (printf "%s-voter-%d" (include "dunlin.name" $) .) -}}
{{- end -}}
{{- join "," $names -}}
{{- end }}

{{/* Keeps two releases with one key apart. A name has at most 63 bytes, so a longer one ends in a hash. */}}
{{- define "dunlin.clusterName" -}}
{{- $name := dig "cluster" "name" (printf "%s.%s" .Release.Namespace .Release.Name) .Values.config | toString -}}
{{- gt (len $name) 63 | ternary (printf "%s-%s" (trunc 54 $name) (sha256sum $name | trunc 8)) $name -}}
{{- end }}
