# What each value of the chart means, for docs/reference/chart.md and for values.schema.json.
# Run scripts/generate after a change. Its --help explains the format.

- |
  # The Helm chart's values

  Helm refuses a value that the chart does not know. Bad numbers and addresses in `config`, Dunlin's own configuration,
  are found only when a pod starts. To find a misspelt Kubernetes field inside a value such as `affinity`, pipe
  `helm template` into `kubectl apply --dry-run=server -f -`.

  **Keep secrets out of `config`,** because it becomes a ConfigMap. Put each secret into the Secret that `existingSecret`
  names, under the name of its environment variable, such as `DUNLIN_API_KEY` for `api.key`. Or store it there under any
  `NAME`, and refer to it in `config` as `"${NAME}"`.

  ## Image, configuration and names
- value: image.repository, image.tag, image.digest
  meaning: The Dunlin image to run. Give its repository, and a tag, a digest such as `sha256:...`, or both.
- value: image.pullPolicy, image.pullSecrets
  meaning: When to pull the image, and the names of the Secrets for its registry.
- value: existingSecret
  meaning: The Secret whose entries become the peers' environment variables. It must include `DUNLIN_CLUSTER_KEY`.
- value: config
  default: two worker threads, and history for the default channel namespace
  meaning: >-
    The [configuration file](../run/configuration.md) of all peers. The chart itself sets the keys `name`, `voters`,
    `join` and `store.dir`. `cluster.name` defaults to `NAMESPACE.RELEASE`, from the Kubernetes namespace and the Helm
    release.
- value: nameOverride, fullnameOverride
  meaning: >-
    Object names have the prefix `RELEASE-dunlin`, or just `RELEASE` if the release's name contains `dunlin`.
    `nameOverride` replaces the word `dunlin`, and `fullnameOverride` the whole prefix.
- value: commonLabels
  meaning: Labels for every object and pod of the chart.
- value: clusterDomain
  meaning: The DNS domain of your Kubernetes cluster.

- |
  ## Voters and edges
- value: voters.count
  meaning: >-
    1, 3, 5 or 7 voters. To [change the number later](../run/kubernetes.md#change-the-number-of-voters), you must also
    run `dunlin voters`.
- value: voters.shrunkTo
  meaning: >-
    To [lower `voters.count`](../run/kubernetes.md#change-the-number-of-voters), repeat the new count here once `dunlin
    voters` has returned. It confirms one shrink only.
- value: voters.persistence.enabled
  meaning: Gives each voter a [data directory](../run/data-directory.md). With `false`, history is only in memory.
- value: voters.persistence.size, voters.persistence.storageClass
  default: the cluster's default class
  meaning: The size and class of each voter's volume.
- value: voters.stopped
  meaning: Stops all voters, so that you can [restore a backup](../run/kubernetes.md#back-up-and-restore).
- value: edges.enabled
  meaning: Runs edges for the clients. With `false`, the voters serve the clients, which suits a small cluster.
- value: edges.count
  meaning: The number of edges, or their minimum when the autoscaler is on.
- value: voters.resources, edges.resources
  meaning: >-
    The CPU and memory of each peer. If you raise `store.max_memory`, the memory for messages, [raise the pod's memory
    too](limits.md#memory-of-a-peer).
- value: voters.spread, edges.spread
  meaning: >-
    By default, Kubernetes spreads the pods over zones and nodes where it can. With `DoNotSchedule`, a pod stays pending
    if placing it would make the spread uneven.

- |
  ## Pods

  At the top level of `values.yaml`, the following values apply to all pods. Under `voters` or `edges`, they apply to only
  those pods. If you set a value at both levels, lists are joined and maps are merged. In a conflict, the value under
  `voters` or `edges` wins.
- value: podLabels, podAnnotations
  meaning: >-
    More labels and annotations for the pods. You cannot override the labels by which the chart selects its pods.
- value: nodeSelector, tolerations, affinity, priorityClassName
  meaning: Copied into the pod's spec, to control its scheduling.
- value: env, envFrom
  meaning: >-
    More environment variables for `dunlind`. A peer takes its zone from the pod's label `topology.kubernetes.io/zone`.
    If Kubernetes does not copy that label from the node, set `DUNLIN_ZONE` in `env`.
- value: extraArgs
  meaning: More arguments for `dunlind`. They come after the chart's own, and override them.
- value: extraVolumes, extraVolumeMounts
  meaning: More volumes, and where `dunlind`'s container mounts them.
- value: initContainers, extraContainers
  meaning: Containers that run before `dunlind`, or beside it.

- |
  The following values always apply to both voters and edges:
- value: serviceAccount.create, serviceAccount.name
  meaning: Creates a ServiceAccount for the pods, or names an existing one.
- value: serviceAccount.annotations
  meaning: Annotations for the created ServiceAccount, such as a cloud IAM role.
- value: serviceAccount.automountToken
  meaning: Mounts the ServiceAccount's token in the pods.
- value: podSecurityContext
  default: user and group 65532
  meaning: The pods' security context.
- value: startupProbe, livenessProbe, readinessProbe
  meaning: >-
    Fields that replace those of the chart's [probes](../run/kubernetes.md#probes), such as `periodSeconds` and
    `failureThreshold`.
- value: drainSeconds
  meaning: A stopping pod first keeps serving for this time, so that load balancers can stop sending it new clients.
- value: stopWaitSeconds
  meaning: >-
    A stopping voter then waits until [the cluster can work without it](../run/operations.md#may-a-peer-stop). If this
    time runs out first, the voter stops anyway, and Kubernetes records the event `FailedPreStopHook`.
- value: clientDrainSeconds
  meaning: >-
    A stopping pod finally [moves its clients to other peers](../run/operations.md#a-longer-stop), gradually over this
    time.

- |
  ## Ingress and Service

  The Ingress publishes only the routes for clients: `/connection`, `/emulation`, `/events`, `/poll` and `/healthz`. Put
  the ingress controller's addresses into `config.client.trusted_addresses`, so that peers [see the clients'
  addresses](../run/production.md#the-clients-address). The controller must not buffer event streams. Its idle timeout must exceed
  `client.ping_interval`, the time between pings to a client.
- value: ingress.enabled, ingress.host
  meaning: Creates an Ingress for the host name in `ingress.host`.
- value: ingress.className, ingress.annotations, ingress.tlsSecret
  meaning: The ingress class, the Ingress's annotations, and the Secret with its certificate.
- value: ingress.api
  meaning: >-
    Adds `/api` to the Ingress, for a backend outside Kubernetes. The API can even change the voters, so give the
    backend a [key limited to what it needs](../build/auth.md#keys-of-the-server-api).
- value: ingress.extraPaths
  meaning: More path prefixes for the Ingress, such as `/readyz` for an external monitor.
- value: service.type, service.port
  meaning: >-
    The type and port of the Service for clients and the API. The types `LoadBalancer` and `NodePort` expose every
    route, `/api` included. With `config.mqtt`, the Service also has [the ports of MQTT](../run/kubernetes.md#mqtt).
- value: service.annotations, service.labels
  meaning: Metadata for the clients' Service.
- value: service.loadBalancerSourceRanges, service.loadBalancerClass
  meaning: The networks that may use a `LoadBalancer`, and the controller that provides it.
- value: service.nodePort
  default: chosen by Kubernetes
  meaning: The port that the Service opens on each node, if its type is `NodePort` or `LoadBalancer`.
- value: service.ipFamilyPolicy, service.ipFamilies
  default: the cluster's primary IP family
  meaning: With the policy `PreferDualStack`, the Service gets both an IPv4 and an IPv6 address.
- value: service.keepKafkaPods
  meaning: >-
    A pod that is cut off from all other peers [stays in the Service](../run/kubernetes.md#probes) as long as it can
    serve Kafka channels.
- value: tlsSecret
  meaning: >-
    A Secret of type `kubernetes.io/tls`, with whose certificate the peers themselves serve TLS. Renewing the
    certificate [needs no restart](../run/configuration.md#renewed-certificates-and-keys).

- |
  ## Network policy

  A peer's admin port has no password, so the chart installs a NetworkPolicy, which works only if your network plugin
  enforces policies. The policy lets the release's own pods reach all of a peer's ports, and closes the gossip and
  replication ports to everybody else.
- value: networkPolicy.enabled
  meaning: With `false`, any pod can reach all ports of the peers.
- value: networkPolicy.clientFrom
  default: everybody
  meaning: Who may reach the client port and the ports of MQTT, written as the `from` list of a NetworkPolicy.
- value: networkPolicy.adminFrom
  default: pods whose label `app.kubernetes.io/name` is `prometheus` or `prometheus-agent`, in any namespace
  meaning: >-
    Who may reach the admin port besides the peers, written as the `from` list of a NetworkPolicy. An empty list admits
    only the peers.
- value: networkPolicy.extraIngress
  meaning: More ingress rules for the NetworkPolicy, such as one for the port of an extra container or a service mesh.

- |
  By default, `networkPolicy.adminFrom` opens the admin port to every pod that is labelled as Prometheus, and any pod can
  give itself that label. It is safer to admit only your monitoring namespace:

  ```yaml
  networkPolicy:
    adminFrom:
      - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
    clientFrom:
      - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: traefik}}
      - podSelector: {matchLabels: {app: backend}}
  ```

  ## Metrics and alerts

  The values below need the Prometheus Operator.
- value: serviceMonitor.enabled, serviceMonitor.interval
  meaning: >-
    Creates a ServiceMonitor, so that Prometheus scrapes the [metrics](metrics.md) of all peers at the given interval.
- value: prometheusRule.enabled
  meaning: Installs the alert rules of [deploy/alerts.yaml](../../deploy/alerts.yaml).
- value: serviceMonitor.labels, prometheusRule.labels
  meaning: The labels by which your Prometheus selects the ServiceMonitor and the PrometheusRule.
- value: prometheusRule.selector
  default: the job and namespace of the ServiceMonitor
  meaning: The label matchers by which the alerts select this release's metrics, such as `job="dunlin"`.
- value: prometheusRule.alertLabels
  meaning: More labels for every alert, by which Alertmanager can route it.
- value: prometheusRule.disabled
  meaning: The names of alerts to leave out.

- |
  ## Autoscaling

  The edges' HorizontalPodAutoscaler needs Kubernetes' metrics server. It removes edges slowly, because the clients of a
  removed edge must reconnect.
- value: edges.autoscaling.enabled
  meaning: With `false`, there are exactly `edges.count` edges.
- value: edges.autoscaling.max
  meaning: The maximum number of edges.
- value: edges.autoscaling.cpuPercent
  meaning: The target CPU use, in percent of the CPU request.
- value: edges.autoscaling.memoryPercent
  meaning: >-
    The target memory use, in percent of the memory limit. Keep the target above the memory that an edge uses with a
    full cache and no clients. Otherwise the autoscaler adds edges even when there is no load.
- value: edges.autoscaling.clientsPerEdge
  default_means: ignored
  meaning: >-
    The target number of clients per edge. An adapter such as prometheus-adapter must serve `dunlin_clients` as a custom
    metric of the pods.
- value: edges.autoscaling.extraMetrics
  meaning: More metrics to scale by, in the format of the autoscaler's `metrics` list.
- value: edges.autoscaling.behavior
  meaning: Your own `scaleUp` or `scaleDown` rules, in the format of the autoscaler's `behavior`.

- |
  If you deploy with a tool that only renders the chart, such as Argo CD, make it ignore `spec.replicas` of the edges'
  Deployment before you turn the autoscaler on. Otherwise Kubernetes resets the number of edges to one. To turn the
  autoscaler off with Helm 4, add `--force-conflicts`, so that Helm can set that number again.
