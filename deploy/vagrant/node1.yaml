# One of the three-machine cluster: /etc/dunlin/dunlin.yaml there. scripts/lab and scripts/chaos run it as it is.
# Secrets are not here: the cluster key is a file (`dunlin keygen`), the API key is DUNLIN_API_KEY.
name: node1
voters: [node1, node2, node3]
join: [192.168.56.11:7946, 192.168.56.12:7946, 192.168.56.13:7946]
cluster: {key_file: /etc/dunlin/cluster.key}
# Anyone on the machines' private network is a client: a cluster to try things on.
# The short ping tells clients sooner that a peer has fallen silent (default 25s).
client:
  listen: 0.0.0.0:8000
  insecure: true
  ping_interval: 5s
  trusted_addresses: [127.0.0.0/8, "::1", 192.168.56.10]  # the balancer: all its clients share this address
gossip: {listen: 192.168.56.11:7946}
replication: {listen: 192.168.56.11:7947}
store: {max_memory: 256MiB}
namespaces:
  # Enough for clients that were away for minutes to miss nothing at hundreds of messages a second.
  - {name: "", history_size: 20000, history_ttl: 1h, presence: true}
