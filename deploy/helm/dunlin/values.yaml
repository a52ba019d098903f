# docs/run/kubernetes.md explains how to install, update and resize a cluster.
# docs/reference/chart.md describes every value.

image:
  # Required. Build the Dockerfile, and push it to your registry.
  repository: ""
  tag: ""
  # Like sha256:..., in place of the tag or beside it.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Required: a Secret whose keys become variables. It needs DUNLIN_CLUSTER_KEY, and usually has DUNLIN_API_KEY and
# DUNLIN_TOKEN_HMAC_SECRET.
existingSecret: ""

# Objects are named RELEASE-dunlin. These replace "dunlin", or the whole name. Choose before you install.
nameOverride: ""
fullnameOverride: ""
# For every object of the chart, and for its pods.
commonLabels: {}

# Peers never call the Kubernetes API. Without a name, the pods use the namespace's default account.
serviceAccount:
  create: false
  # With `create`, the default is the name of the other objects.
  name: ""
  annotations: {}
  automountToken: false

# The configuration file of all peers: docs/run/configuration.md. The chart sets name, voters, join and store.dir.
# It becomes a ConfigMap, so put secrets into existingSecret.
config:
  # `auto` would count all processors of the node, and each worker needs memory.
  workers: 2
  client:
    # Ingress controllers name the client in this header, and may pass Forwarded on from the client.
    forwarded_header: x-forwarded-for
    # With an ingress, add its controller's network, so that limits and logs use the addresses of the clients:
    # trusted_addresses: [127.0.0.0/8, "::1", 10.42.0.0/16]
  namespaces:
    - name: ""
      allow_subscribe_for_client: true
      history_size: 1000
      history_ttl: 300s
      force_recovery: true
  # For MQTT, add the namespace {name: "@mqtt"} above, and the line below. The Service then has its ports too.
  # mqtt: {namespace: "@mqtt"}

# A Secret of type kubernetes.io/tls. With it, the peers themselves speak TLS to clients. A renewal needs no restart.
tlsSecret: ""

voters:
  # 1, 3, 5 or 7. A running cluster also needs `dunlin voters`: after you raise this, and before you lower it.
  count: 3
  # To lower the count, repeat it here once `dunlin voters` has returned. It confirms one shrink only.
  shrunkTo: 0
  # For a restore: stops ALL voters, and mounts the volume of each in an idle pod, NAME-volume-N.
  stopped: false
  # A volume for each voter, so that history survives when all of them stop. Kubernetes cannot change this later.
  persistence:
    enabled: true
    # At least four times store.max_memory, plus 256 MiB.
    size: 4Gi
    storageClass: ""
  # DoNotSchedule insists on an even spread over zones and nodes. It needs nodes with a zone.
  spread: ScheduleAnyway
  # A full peer takes 1.25 times store.max_memory, 32 MiB, and 64 MiB for each worker, plus its connections.
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  # These add to the values of the same names below.
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  env: []
  envFrom: []
  extraArgs: []
  extraVolumes: []
  extraVolumeMounts: []
  initContainers: []
  extraContainers: []

edges:
  # Without edges, the voters serve the clients.
  enabled: true
  # With the autoscaler, this is the least number.
  count: 2
  autoscaling:
    enabled: true
    # If `count` is higher, that is the maximum too, and the chart warns that the edges cannot scale.
    max: 10
    # Of the CPU request. The rest is room for the clients of an edge that fails.
    cpuPercent: 60
    # Of the memory limit, since a full cache alone nearly fills the request. 0, or no limit: memory is ignored.
    memoryPercent: 75
    # The target for the metric dunlin_clients, which an adapter must serve as a custom metric. 0: it is ignored.
    clientsPerEdge: 0
    extraMetrics: []
    # Replaces scaleUp or scaleDown of the autoscaler's `behavior`.
    behavior: {}
  spread: ScheduleAnyway
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  # These add to the values of the same names below.
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  env: []
  envFrom: []
  extraArgs: []
  extraVolumes: []
  extraVolumeMounts: []
  initContainers: []
  extraContainers: []

# For the pods of voters and edges alike. env, envFrom, extraArgs and extraVolumeMounts go to dunlind's container.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
env: []
envFrom: []
extraArgs: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []
extraContainers: []

# Fields that replace those of the chart's probes, such as periodSeconds and failureThreshold.
startupProbe: {}
livenessProbe: {}
readinessProbe: {}

# A stopping peer goes on serving for so long, while balancers take it off their lists.
drainSeconds: 5
# A voter then waits at most so long until `dunlin status --can-stop` agrees. 0: it does not ask.
stopWaitSeconds: 30
# A peer that has clients then moves them to the others over this time: the edges, or without edges the voters.
# It is client.drain_time, and the pods' grace period grows with it.
clientDrainSeconds: 30

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# For clients and the API.
service:
  type: ClusterIP
  port: 8000
  # By default the Service has the cluster's first address family. PreferDualStack adds the other.
  ipFamilyPolicy: ""
  ipFamilies: []
  annotations: {}
  labels: {}
  # For the type LoadBalancer: the networks that may connect, and the kind of balancer.
  loadBalancerSourceRanges: []
  loadBalancerClass: ""
  # For the types NodePort and LoadBalancer. 0: Kubernetes chooses.
  nodePort: 0
  # Pods that have lost the majority stay in the Service while they serve Kafka and know of no ready peer.
  keepKafkaPods: true

ingress:
  enabled: false
  className: ""
  host: ""
  tlsSecret: ""
  annotations: {}
  # Also publishes /api, which can change the voters. Backends in the cluster use the Service, and do not need this.
  api: false
  # More prefixes to publish, such as /readyz.
  extraPaths: []

# The ports between peers accept only this release's pods. Outgoing connections are not limited.
networkPolicy:
  enabled: true
  # Who may reach the client port, as `from` of a NetworkPolicy. Empty: everybody.
  clientFrom: []
  # Who may reach the admin port, besides the peers. Empty: nobody.
  adminFrom:
    - namespaceSelector: {}
      podSelector:
        matchExpressions:
          - {key: app.kubernetes.io/name, operator: In, values: [prometheus, prometheus-agent]}
  # More rules, such as one for the port of an extra container.
  extraIngress: []

# For the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

# The alerts of deploy/alerts.yaml, for the Prometheus Operator.
prometheusRule:
  enabled: false
  labels: {}
  # Label matchers that select this release's series, such as job="dunlin". By default, those of the ServiceMonitor.
  selector: ""
  # Added to every alert.
  alertLabels: {}
  # Names of alerts to leave out.
  disabled: []

clusterDomain: cluster.local
