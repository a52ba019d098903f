# Configuration of a Dunlin peer: man dunlin.yaml. The same file serves on every machine.
#
# The peer starts once you have filled in the three values marked (1), (2) and (3). Make them on one
# machine, and copy this file and the cluster key to the others.
# `dunlind --check --config /etc/dunlin/dunlin.yaml` tells what is still wrong.
# /usr/share/doc/dunlin/docs/run/production.md leads to a cluster with TLS, step by step.

# The peers of the cluster by their host names, and where they are. Without these two lines this
# peer is a cluster of its own. For three machines remove the # and write their names and addresses.
# `dunlin voters` changes the voters later, while the cluster serves.
#voters: [node1, node2, node3]
#join: [192.168.56.11:7946, 192.168.56.12:7946, 192.168.56.13:7946]

# (1) Seals what the peers send to each other: dunlin keygen --out /etc/dunlin/cluster.key
cluster:
  # Keeps this installation apart from others with the same key.
  # name: production
  # Set this after the first start: peers that have lost their files then found no second cluster.
  # existing: true
  key_file: /etc/dunlin/cluster.key

# (2) Your backend publishes with this key: dunlin keygen --secret
api:
  key: "..."

# (3) Your backend signs the tokens of its users with this secret: dunlin keygen --secret
token:
  hmac_secret: "..."

client:
  # IPv4 and IPv6; 0.0.0.0:8000 is only IPv4.
  listen: ":8000"
  # Origins of your web pages, such as https://app.example
  allowed_origins: []
  # Add your balancer: all its clients have its address, and would reach the limits for one client.
  trusted_addresses: [127.0.0.0/8, "::1"]

store:
  max_memory: 512MiB
  # History survives a power cut. Provide four times max_memory. Without this line it is in memory only.
  # Remove it on an edge, which would otherwise hold every channel.
  dir: /var/lib/dunlin

# To bring the topic "prices" of Kafka to clients, add kafka: {brokers: ["kafka1:9092"], topics: [prices]}
# Its record with the key EURUSD is a message in /prices/EURUSD. To let every user read every key, add the
# namespace {name: /, allow_subscribe_for_client: true} below. Passwords and TLS: see the manual.

# For MQTT on port 1883, add mqtt: {namespace: "@mqtt", users_file: /etc/dunlin/mqtt-users.yaml}
# and the namespace {name: "@mqtt"} below. Users, rights and TLS: /usr/share/doc/dunlin/docs/build/mqtt.md

namespaces:
  # All channels without a "name:" in front. Clients whose token names a user may subscribe, and get
  # what they missed while they were away, up to five minutes or 10,000 messages.
  - name: ""
    history_size: 10000
    history_ttl: 300s
    allow_subscribe_for_client: true
