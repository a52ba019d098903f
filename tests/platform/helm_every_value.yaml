# Values that differ from every default of the chart. helm_files.py fails if one is missing.
# The first document is installed. Each further one holds what cannot go with it, and is tried on top of it.
image:
  repository: registry.example/dunlin
  tag: "7"
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullPolicy: Always
  pullSecrets: [registry]
existingSecret: secrets
nameOverride: push
fullnameOverride: realtime
commonLabels: {team: web}
serviceAccount: {create: true, name: peers, annotations: {example.com/role: kafka}, automountToken: true}
config:
  client: {path_prefix: /rt, proxy_protocol: ":8001", connection_limit: "${CLIENTS}"}
  kafka: {brokers: [kafka:9092], librdkafka: {security.protocol: ssl}}
  namespaces: [{name: orders, kafka_topic: orders}]
tlsSecret: peers-tls
voters:
  count: 5
  shrunkTo: 5
  persistence: {size: 9Gi, storageClass: fast}
  spread: DoNotSchedule
  resources: {requests: {cpu: 2}}
  podLabels: {whose: voters}
  podAnnotations: {whose: voters}
  nodeSelector: {whose: voters}
  tolerations: [{key: voters, operator: Exists}]
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: voters, labelSelector: {}}]
  priorityClassName: voters
  env: [{name: WHOSE, value: voters}, {name: DUNLIN_ZONE, value: voters}]
  envFrom: [{configMapRef: {name: voters}}]
  extraArgs: [--set=zone=voters]
  extraVolumes: [{name: voters, emptyDir: {}}]
  extraVolumeMounts: [{name: voters, mountPath: /voters}]
  initContainers:
    - name: init-voters
      image: tool
      securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
  extraContainers: [{name: voters, image: tool, securityContext: *restricted}]
edges:
  count: 4
  autoscaling:
    max: 40
    cpuPercent: 50
    memoryPercent: 50
    clientsPerEdge: 2000000
    extraMetrics: [{type: External, external: {metric: {name: visitors}, target: {type: Value, value: "9"}}}]
    behavior: {scaleUp: {stabilizationWindowSeconds: 30}}
  spread: DoNotSchedule
  resources: {limits: {memory: 1.5Gi}}
  podLabels: {whose: edges}
  podAnnotations: {whose: edges}
  nodeSelector: {whose: edges}
  tolerations: [{key: edges, operator: Exists}]
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: edges, labelSelector: {}}]
  priorityClassName: edges
  env: [{name: WHOSE, value: edges}, {name: DUNLIN_ZONE, value: edges}]
  envFrom: [{configMapRef: {name: edges}}]
  extraArgs: [--set=zone=edges]
  extraVolumes: [{name: edges, emptyDir: {}}]
  extraVolumeMounts: [{name: edges, mountPath: /edges}]
  initContainers: [{name: init-edges, image: tool, securityContext: *restricted}]
  extraContainers: [{name: edges, image: tool, securityContext: *restricted}]
podLabels: {whose: all, all: "true"}
podAnnotations: {whose: all, all: "true"}
nodeSelector: {whose: all, all: "true"}
tolerations: [{key: all, operator: Exists}]
affinity:
  podAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: all, labelSelector: {}}]
env: [{name: WHOSE, value: all}, {name: CLIENTS, value: "1000"}]
envFrom: [{configMapRef: {name: all}}]
extraArgs: [--set=zone=all]
extraVolumes: [{name: all, emptyDir: {}}]
extraVolumeMounts: [{name: all, mountPath: /all}]
initContainers: [{name: init-all, image: tool, securityContext: *restricted}]
extraContainers: [{name: all, image: tool, securityContext: *restricted}]
startupProbe: {failureThreshold: 9}
livenessProbe: {failureThreshold: 9}
readinessProbe: {failureThreshold: 9}
drainSeconds: 7
stopWaitSeconds: 70
clientDrainSeconds: 700
podSecurityContext: {runAsUser: 1000}
service:
  type: LoadBalancer
  port: 443
  ipFamilyPolicy: PreferDualStack
  ipFamilies: [IPv4]
  annotations: {example.com/balancer: internal}
  labels: {team: network}
  loadBalancerSourceRanges: [192.0.2.0/24]
  loadBalancerClass: example.com/balancer
  nodePort: 30443
  keepKafkaPods: false
ingress:
  enabled: true
  className: traefik
  host: push.example
  tlsSecret: ingress-tls
  annotations: {example.com/buffering: "off"}
  api: true
  extraPaths: [/readyz]
networkPolicy:
  clientFrom: [{ipBlock: {cidr: 192.0.2.0/24}}]
  adminFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  extraIngress: [{ports: [{port: 9100}]}]
serviceMonitor: {enabled: true, interval: 1m, labels: {release: prometheus}}
prometheusRule:
  enabled: true
  labels: {release: prometheus}
  selector: job=~"push|pull$"
  alertLabels: {team: web}
  disabled: [DunlinAdvice]
clusterDomain: corp.test
---
voters: {stopped: true, priorityClassName: ""}
priorityClassName: all
edges: {autoscaling: {enabled: false}}
networkPolicy: {enabled: false}
---
voters: {persistence: {enabled: false}}
edges: {enabled: false}
