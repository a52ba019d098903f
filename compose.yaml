# Three peers on one host, with clients on ports 8000, 8001 and 8002, and the dashboard at http://127.0.0.1:7948/.
# The secrets come from a file named .env beside this one; docs/start/install.md shows how to make it.

x-peer: &peer
  image: dunlin
  pull_policy: never
  command:
    - --voters=n1,n2,n3
    - --join=n1:7946,n2:7946,n3:7946
    - --set=store.dir=/var/lib/dunlin
    # Clients whose token names a user may subscribe, and get what they missed while they were away.
    - --set=namespaces..allow_subscribe_for_client=true
    - --set=namespaces..history_size=10000
    - --set=namespaces..history_ttl=300s
  environment:
    DUNLIN_CLUSTER_KEY: ${DUNLIN_CLUSTER_KEY:?put it into .env, see docs/start/install.md}
    DUNLIN_API_KEY: ${DUNLIN_API_KEY:?put it into .env, see docs/start/install.md}
    DUNLIN_TOKEN_HMAC_SECRET: ${DUNLIN_TOKEN_HMAC_SECRET:?put it into .env, see docs/start/install.md}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  # Docker kills the peer after this time. If you set DUNLIN_CLIENT_DRAIN_TIME, add as much here.
  stop_grace_period: 15s
  # Readiness, so that `up --wait` and `depends_on` wait until the cluster serves.
  healthcheck:
    test: [CMD, wget, -q, -Y, "off", -O, "-", "http://127.0.0.1:7948/readyz"]
    interval: 5s
    timeout: 3s
    start_period: 10s

# A peer's name is its host name. To admit clients from other hosts, remove "127.0.0.1:" from the first port.
# Keep it on the second: that is the admin port, which has no TLS and shows its figures without a password.
services:
  n1:
    <<: *peer
    build: . # once, for all three
    hostname: n1
    volumes: ["n1:/var/lib/dunlin"]
    ports: ["127.0.0.1:8000:8000", "127.0.0.1:7948:7948"]
  n2:
    <<: *peer
    hostname: n2
    volumes: ["n2:/var/lib/dunlin"]
    ports: ["127.0.0.1:8001:8000", "127.0.0.1:7958:7948"]
  n3:
    <<: *peer
    hostname: n3
    volumes: ["n3:/var/lib/dunlin"]
    ports: ["127.0.0.1:8002:8000", "127.0.0.1:7968:7948"]

# The history. `docker compose down --volumes` deletes it.
volumes:
  n1:
  n2:
  n3:
