{{/*
Each warning is a text, or empty. NOTES.txt prints it. `helm template` prints no notes, so the object that it is about
has it too, as a comment. `helm lint` prints neither, but logs the text of a `fail`, and goes on.
*/}}

{{/* An entry that names a file, and a value that refers to a ${VARIABLE}, hold no secret. */}}
{{- define "dunlin.secretsWarning" -}}
{{- $found := list -}}
{{- range $key, $entries := .Files.Get "files/secret-keys.yaml" | fromYaml -}}
{{- $value := $.Values.config -}}
{{- range splitList "." $key -}}
{{- $value = get ($value | default dict) . -}}
{{- end -}}
{{- $texts := dict -}}
{{- if kindIs "map" $value -}}
{{- range $name, $text := $value -}}
{{- if and (regexMatch $entries $name) (not (regexMatch ".[._]file$" $name)) -}}
{{- if kindIs "map" $text -}}
{{- $_ := set $texts (printf "%s.%s.password" $key $name) (get $text "password") -}}
{{- else -}}
{{- $_ := set $texts (printf "%s.%s" $key $name) $text -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- else if regexMatch $entries (toString $value) -}}
{{- $_ := set $texts $key $value -}}
{{- end -}}
{{- range $name, $text := $texts -}}
{{- if and $text (not (regexMatch `(^|[^$])\$\{[A-Za-z_]\w*\}` (toString $text))) -}}
{{- $found = append $found (print "config." $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- with $found -}}
WARNING: these secrets are in plain text in the ConfigMap {{ include "dunlin.name" $ }}:
{{- range . }}
  {{ . }}
{{- end }}
Move each into the Secret {{ $.Values.existingSecret }}, under a NAME of your choice, and write "${NAME}" in its place.
{{- end -}}
{{- end }}

{{- define "dunlin.scalingWarning" -}}
{{- with .Values.edges -}}
{{- if and .enabled .autoscaling.enabled (ge (int .count) (int .autoscaling.max)) -}}
WARNING: the edges cannot scale, and there are always {{ .count }}: edges.count is not below edges.autoscaling.max ({{ .autoscaling.max }}).
Raise the maximum, lower the count, or set edges.autoscaling.enabled to false.
{{- end -}}
{{- end -}}
{{- end }}

{{- define "dunlin.comment" -}}
# {{ replace "\n" "\n# " . }}
{{- end }}

{{/* Only `helm lint` renders a release of this name that it neither installs nor upgrades. */}}
{{- define "dunlin.isLint" -}}
{{- if and (eq .Release.Name "test-release") (not .Release.IsInstall) (not .Release.IsUpgrade) }}true{{ end -}}
{{- end }}
