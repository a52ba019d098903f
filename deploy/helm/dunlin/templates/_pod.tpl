{{/* The values of the voters or the edges, with those for all pods added. It takes a list: the root, and the role. */}}
{{- define "dunlin.podValues" -}}
{{- $all := (first .).Values -}}
{{- $own := get $all (print (last .) "s") | deepCopy -}}
{{- range list "tolerations" "env" "envFrom" "extraArgs" "extraVolumes" "extraVolumeMounts" "initContainers" "extraContainers" -}}
{{- $_ := set $own . (concat (get $all . | default list) (get $own . | default list)) -}}
{{- end -}}
{{- range list "podLabels" "podAnnotations" "nodeSelector" "affinity" -}}
{{- $_ := set $own . (mergeOverwrite (get $all . | default dict | deepCopy) (get $own . | default dict)) -}}
{{- end -}}
{{- $_ := set $own "priorityClassName" ($own.priorityClassName | default $all.priorityClassName) -}}
{{- /* Server-side apply refuses a variable that is listed twice, so only its last entry stays. */ -}}
{{- $env := list -}}
{{- $seen := dict -}}
{{- range reverse $own.env -}}
{{- if not (hasKey $seen .name) -}}
{{- $env = prepend $env . -}}
{{- end -}}
{{- $_ := set $seen .name true -}}
{{- end -}}
{{- set $own "env" $env | toYaml -}}
{{- end }}

{{/* What all pods have in common. These two take a list: the root, and the result of dunlin.podValues. */}}
{{- define "dunlin.podBasics" -}}
{{- $values := (first .).Values -}}
automountServiceAccountToken: {{ ($values.serviceAccount).automountToken | default false }}
{{- with include "dunlin.serviceAccount" (first .) }}
serviceAccountName: {{ quote . }}
{{- end }}
enableServiceLinks: false
securityContext:
  {{- toYaml $values.podSecurityContext | nindent 2 }}
{{- range $key, $value := pick (last .) "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- with $values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "dunlin.containerBasics" -}}
{{- $image := (first .).Values.image -}}
{{- $tagged := list $image.repository $image.tag | compact | join ":" -}}
image: {{ list $tagged $image.digest | compact | join "@" | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
resources:
  {{- toYaml (last .).resources | nindent 2 }}
{{- end }}

{{/* The pod of a peer. It takes a list: the root, and "voter" or "edge". */}}
{{- define "dunlin.pod" -}}
{{- $root := first . -}}
{{- $values := $root.Values -}}
{{- $votes := eq (last .) "voter" -}}
{{- $own := include "dunlin.podValues" . | fromYaml -}}
{{- $disk := and $votes $values.voters.persistence.enabled -}}
{{- $stopWait := $votes | ternary (dig "stopWaitSeconds" 30 $values.AsMap | int) 0 -}}
{{- $clientDrain := and $votes $values.edges.enabled | ternary 0 (dig "clientDrainSeconds" 30 $values.AsMap | int) -}}
{{- if hasKey (dig "client" dict $values.config) "drain_time" -}}
{{- fail "set clientDrainSeconds in place of config.client.drain_time, so that the pods' grace period fits it" -}}
{{- end -}}
{{- $name := include "dunlin.name" $root -}}
{{- $selector := include "dunlin.roleSelector" . -}}
metadata:
  labels:
    {{- mergeOverwrite dict ($values.commonLabels | default dict) $own.podLabels (fromYaml $selector) | toYaml | nindent 4 }}
  annotations:
    checksum/config: {{ toYaml $values.config | sha256sum | quote }}
    {{- with $own.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- include "dunlin.podBasics" (list $root $own) | nindent 2 }}
  terminationGracePeriodSeconds: {{ add $values.drainSeconds $stopWait $clientDrain 25 }}
  topologySpreadConstraints:
    {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
    - topologyKey: {{ . }}
      maxSkew: 1
      whenUnsatisfiable: {{ $own.spread }}
      labelSelector:
        matchLabels:
          {{- $selector | nindent 10 }}
    {{- end }}
  {{- with $own.initContainers }}
  initContainers:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: dunlin
      {{- include "dunlin.containerBasics" (list $root $own) | nindent 6 }}
      args:
        - --config=/etc/dunlin/dunlin.yaml
        - --name=$(POD_NAME)
        - --set=cluster.name={{ include "dunlin.clusterName" $root }}
        # The final dot keeps the node's search domains from capturing the name.
        - --join={{ $name }}-voter.{{ $root.Release.Namespace }}.svc.{{ trimSuffix "." $values.clusterDomain }}.:7946
        {{- if $votes }}
        - --voters={{ include "dunlin.voters" $root }}
        - --set=edge.required={{ $values.edges.enabled }}
        {{- end }}
        {{- if $clientDrain }}
        - --set=client.drain_time={{ $clientDrain }}s
        {{- end }}
        {{- if $disk }}
        - --set=store.dir=/var/lib/dunlin
        {{- end }}
        {{- if $values.tlsSecret }}
        - --set=client.tls.cert=/etc/dunlin-tls/tls.crt
        - --set=client.tls.key=/etc/dunlin-tls/tls.key
        {{- end }}
        {{- with $own.extraArgs }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      envFrom:
        - secretRef: {name: {{ quote $values.existingSecret }}}
        {{- with $own.envFrom }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      env:
        - name: POD_NAME
          valueFrom:
            fieldRef: {fieldPath: metadata.name}
        {{- $named := list }}
        {{- range $own.env }}
        {{- $named = append $named .name }}
        {{- end }}
        {{- if not (has "DUNLIN_ZONE" $named) }}
        # Empty unless Kubernetes copies the node's zone to the pod.
        - name: DUNLIN_ZONE
          valueFrom:
            fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
        {{- end }}
        {{- if not (has "DUNLIN_CLUSTER_KEY" $named) }}
        # Named, so that the pod does not start without it.
        - name: DUNLIN_CLUSTER_KEY
          valueFrom:
            secretKeyRef: {name: {{ quote $values.existingSecret }}, key: DUNLIN_CLUSTER_KEY}
        {{- end }}
        {{- with $own.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - {name: client, containerPort: 8000}
        - {name: gossip, containerPort: 7946}
        - {name: replication, containerPort: 7947}
        - {name: admin, containerPort: 7948}
        {{- range $port, $number := include "dunlin.mqttPorts" $root | fromYaml }}
        - {name: {{ $port }}, containerPort: {{ $number }}}
        {{- end }}
      {{- range $kind, $probe := include "dunlin.probes" . | fromYaml }}
      {{ $kind }}:
        {{- mergeOverwrite $probe (get $values $kind | default dict) | toYaml | nindent 8 }}
      {{- end }}
      {{- if $stopWait }}
      # A hook can only delay the stop. The image has no shell, so the tool also does the sleeping.
      lifecycle:
        preStop:
          exec:
            command:
              - dunlin
              - status
              - --server=http://127.0.0.1:7948
              - --can-stop=@
              - --delay={{ $values.drainSeconds }}
              - --wait={{ $stopWait }}
              - --reserve=30
      {{- else if $values.drainSeconds }}
      lifecycle:
        preStop:
          sleep: {seconds: {{ $values.drainSeconds }}}
      {{- end }}
      terminationMessagePolicy: FallbackToLogsOnError
      volumeMounts:
        - {name: config, mountPath: /etc/dunlin, readOnly: true}
        {{- if $disk }}
        - {name: data, mountPath: /var/lib/dunlin}
        {{- end }}
        {{- if $values.tlsSecret }}
        - {name: tls, mountPath: /etc/dunlin-tls, readOnly: true}
        {{- end }}
        {{- with $own.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- with $own.extraContainers }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  volumes:
    - name: config
      configMap: {name: {{ $name }}}
    {{- with $values.tlsSecret }}
    - name: tls
      secret: {secretName: {{ quote . }}, defaultMode: 288} # 0440
    {{- end }}
    {{- with $own.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}

{{/* It takes a list: the root, and the role. */}}
{{- define "dunlin.probes" -}}
{{- $values := (first .).Values -}}
{{- $hasClients := eq (last .) ($values.edges.enabled | ternary "edge" "voter") -}}
startupProbe:
  httpGet: {path: /healthz, port: admin}
  periodSeconds: 1
  failureThreshold: 600
# Not /readyz: a peer that only waits for the others, or for its disk, must keep what it holds.
livenessProbe:
  httpGet: {path: "/healthz?max_stall=10", port: admin}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
  # A hung core cannot hand over its groups or its clients, so waiting for that is useless.
  terminationGracePeriodSeconds: 5
# A voter first gets ready when it is a member of every group, so a rolling update waits for its state.
readinessProbe:
  httpGet:
    path: /readyz{{ if and $hasClients (dig "keepKafkaPods" true $values.service) }}?for=any{{ end }}
    port: admin
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: 2
{{- end }}
