{{/*
`helm upgrade --reuse-values` keeps the defaults of the chart that was installed. So a value that the first
chart did not have may be absent, and the templates repeat its default unless that is empty.
*/}}

{{/* Short enough that every pod's name is also a peer's name, of at most 63 bytes. */}}
{{- define "dunlin.name" -}}
{{- $app := .Values.nameOverride | default "dunlin" -}}
{{- $name := contains $app .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $app) -}}
{{- $name = .Values.fullnameOverride | default $name -}}
{{- if gt (len $name) 40 -}}
{{- $name = printf "%s-%s" (trunc 31 $name | trimSuffix "-") (sha256sum $name | trunc 8) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{- define "dunlin.selector" -}}
app.kubernetes.io/name: {{ .Values.nameOverride | default "dunlin" | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "dunlin.labels" -}}
{{ include "dunlin.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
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

{{/* It takes a list: the root, and the object's own labels if it has any. */}}
{{- define "dunlin.metadata" -}}
{{- $root := first . -}}
{{- $labels := include "dunlin.labels" $root | fromYaml -}}
{{- range rest . -}}
{{- $labels = mergeOverwrite $labels (. | default dict) -}}
{{- end -}}
name: {{ include "dunlin.name" $root }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- toYaml $labels | nindent 2 }}
{{- end }}

{{/* Empty for the namespace's default account. */}}
{{- define "dunlin.serviceAccount" -}}
{{- with .Values.serviceAccount -}}
{{- .name | default (.create | default false | ternary (include "dunlin.name" $) "") -}}
{{- end -}}
{{- end }}

{{/* The number of bytes in a quantity such as 2Gi, 1.5G or 1e9. */}}
{{- define "dunlin.bytes" -}}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) -}}
{{- if not (hasKey $units $unit) -}}
{{- fail (printf "%v is no amount of memory; write one like 2Gi" .) -}}
{{- end -}}
{{- mulf (toString . | trimSuffix $unit | float64) (get $units $unit) | int64 -}}
{{- end }}

{{- define "dunlin.voters" -}}
{{- $names := list -}}
{{- range until (int .Values.voters.count) -}}
{{- $names = append $names (printf "%s-voter-%d" (include "dunlin.name" $) .) -}}
{{- end -}}
{{- join "," $names -}}
{{- end }}

{{/* The ports of the MQTT listeners in `config`, by their names. There are none while MQTT is off. */}}
{{- define "dunlin.mqttPorts" -}}
{{- $mqtt := .Values.config.mqtt | default dict -}}
{{- if $mqtt.namespace -}}
{{- range $name, $address := dict "mqtt" ($mqtt.listen | default ":1883") "mqtt-tls" $mqtt.tls_listen "mqtt-proxy" $mqtt.proxy_protocol -}}
{{- with regexFind ":[0-9]+$" (toString $address) | trimPrefix ":" | atoi }}
{{ $name }}: {{ . }}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Keeps two releases with one key apart. A name has at most 63 bytes, so a longer one ends in a hash. */}}
{{- define "dunlin.clusterName" -}}
{{- $name := dig "cluster" "name" (printf "%s.%s" .Release.Namespace .Release.Name) .Values.config | toString -}}
{{- gt (len $name) 63 | ternary (printf "%s-%s" (trunc 54 $name) (sha256sum $name | trunc 8)) $name -}}
{{- end }}

{{/*
The edges' `replicas`, or nothing if the autoscaler alone sets them. When the field leaves the manifest, Kubernetes
resets it to 1. So it stays, at the present number, unless server-side apply knows that the autoscaler has taken it over.
*/}}
{{- define "dunlin.edgeReplicas" -}}
{{- $name := printf "%s-edge" (include "dunlin.name" .) -}}
{{- if not .Values.edges.autoscaling.enabled -}}
{{- .Values.edges.count -}}
{{- else -}}
{{- with $found := lookup "apps/v1" "Deployment" .Release.Namespace $name -}}
{{- $wasSet := or (dig "metadata" "annotations" "dunlin/sets-replicas" "" $found) (not (lookup "autoscaling/v2" "HorizontalPodAutoscaler" $.Release.Namespace $name)) -}}
{{- $applied := false -}}
{{- $scaled := false -}}
{{- range $found.metadata.managedFields -}}
{{- $applied = or $applied (and (eq .operation "Apply") (hasKey (dig "fieldsV1" "f:spec" dict .) "f:selector")) -}}
{{- $scaled = or $scaled (eq (get . "subresource") "scale") -}}
{{- end -}}
{{- if and $wasSet (not (and $applied $scaled)) -}}
{{- max $found.spec.replicas $.Values.edges.count -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}
