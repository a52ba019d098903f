{{- if include "dunlin.hasBackendConfig" . -}}
apiVersion: cloud.google.com/v1
kind: BackendConfig
metadata:
  {{- include "dunlin.metadata" (list .) | nindent 2 }}
spec:
  # The port and the protocol are those of the clients' traffic.
  healthCheck:
    requestPath: /healthz
  # Google's balancer ends WebSockets and event streams after this time, which is 30 s by default.
  timeoutSec: 86400
{{- end }}
