# What each key of config_keys.c means, for docs/reference/keys.md and for `dunlind --print-schema`.
# After a change, build dunlind and run scripts/generate. Its --help explains the format.

- |
  # Configuration keys

  In the tables below, an empty cell under "default" means that the key is unset by default.

  ## Cluster
- key: name
  default: the host name
  meaning: This peer's name, of up to 63 bytes and unique in the cluster.
- key: voters
  default: this peer alone, or unset if `join` is set
  meaning: >-
    The voters of a new cluster: a list of 1, 3, 5 or 7 names, or just their number. With a number, this peer is one of
    the [candidates](../run/operations.md#voters-without-a-list), which choose the voters among themselves.
- key: bootstrap_expect
  default_means: the value of `voters`, or a majority of the addresses in `join` if that is more
  meaning: >-
    How many [candidates](../run/operations.md#voters-without-a-list) must see each other before they found a cluster. It
    cannot be less than `voters`. If `join` leads to only a few of many candidates, set it to more than half of all.
- key: replace_after
  meaning: >-
    How long candidates wait before they [change the voters](../run/operations.md#voters-without-a-list), for example to
    replace a dead one. With `0`, they never change the voters.
- key: zone
  meaning: This peer's availability zone, of up to 63 bytes. Candidates spread the voters over the zones.
- key: join
  meaning: Up to 16 gossip addresses (`host:port`) through which this peer finds the cluster.
- key: cluster.name
  meaning: >-
    The cluster's name, of up to 63 bytes. Peers with different cluster names [refuse each
    other](../run/operations.md#two-settings).
- key: cluster.existing
  meaning: >-
    If `true`, this peer only joins an existing cluster, and [never founds one](../run/operations.md#two-settings).
- key: cluster.own_credentials
  meaning: >-
    If `true`, this peer stays ready even if its token settings or API keys [differ from those of the
    voters](../run/configuration.md#peers-must-agree).
- key: cluster.key, cluster.key_file
  meaning: >-
    The key that encrypts traffic between peers. Generate it with `dunlin keygen`. You may give up to four keys, one
    on each line: the peer encrypts with the first, and decrypts with any.
    Without a key, peers can talk only over loopback.
- key: cluster.loss_timeout
  default_means: wait for ever
  meaning: >-
    How long the cluster [waits for an unreachable voter](../run/operations.md#when-the-others-wait-for-a-voter) that
    may hold the only copy of some messages. After that time, the cluster continues without the voter. Acknowledged
    messages that only this voter held are lost, and clients see a new epoch.
- key: cluster.primaries
  meaning: >-
    With `together` at all voters, [one voter leads all groups](../run/operations.md#one-voter-for-all-groups). Publishes
    then cost less CPU time, but that voter's silent death pauses all channels.
- key: gossip.listen
  default: '`:7946`'
  meaning: The address for gossip between peers. Without a cluster key, the default is `127.0.0.1:7946`.
- key: replication.listen
  default: '`:7947`'
  meaning: The address for replication. Without a cluster key, the default is `127.0.0.1:7947`.
- key: client.advertise, gossip.advertise, replication.advertise
  default: the listening address
  meaning: >-
    The `host:port` that this peer announces to other peers for its client, gossip or replication port. Set these keys
    if the peer is behind NAT.
- key: replication.max_inflight
  meaning: >-
    How many uncommitted publishes one [group](guarantees.md#groups-primaries-and-eras) may have, at most 1,024.
    While that many of a peer's publishes to one group are waiting, the peer refuses more with error 111 (too many
    requests).
- key: admin.listen
  meaning: >-
    The address for health checks, metrics and the [dashboard](../run/troubleshooting.md#the-dashboard), or `none` to
    turn them off. [Keep it private.](../run/production.md#ports)
- key: workers
  meaning: >-
    The number of threads that serve clients, up to 64. `auto` means one for each processor that the peer's CPU affinity
    and cgroup quota allow.
- key: log.level
  meaning: >-
    How much the peer logs: `error`, `warning`, `info` or `debug`.
- key: log.format
  meaning: >-
    The form of log lines: `text`, or `json` for one object a line.
- key: namespaces
  default: only the default namespace, `""`
  meaning: The list of [namespaces](#namespaces).

- |
  The names in `voters` matter only when the cluster is founded. After that, you [change the voters with a
  command](../run/operations.md#changing-the-voters), not by a reload or restart.

  ## Storage and edges
- key: store.max_memory
  meaning: The memory for stored messages. When it is full, the peer [evicts messages](limits.md#when-memory-is-full).
- key: store.state_memory
  default_means: a quarter of `store.max_memory`
  meaning: >-
    How much of `store.max_memory` may be used for [last values](../build/last-values.md#limits) and MQTT sessions.
    A size is a hard limit for all users. With `auto`, users that hold little may go on to 125 % of it.
- key: store.dir
  default: 'none: memory only'
  meaning: >-
    An existing directory in which the peer [keeps the history](../run/data-directory.md) across restarts and power
    cuts.
- key: store.sync
  meaning: >-
    When a publish is flushed to disk: before it is acknowledged (`always`), or afterwards (`background`).
- key: store.max_message_size
  meaning: >-
    The [largest message](limits.md#large-messages) that may be published or read from Kafka, at most `1MiB`. With
    `mqtt.namespace`, the default is `1MiB`.
- key: edge.required
  meaning: >-
    If `true`, the cluster reports [an outage](../run/operations.md#dead-edges) when no edge is available. Set it on the
    voters if clients connect only to edges.
- key: edge.cache_memory
  default_means: the value of `store.max_memory`
  meaning: >-
    The memory in which an edge caches messages. When it is full, the edge drops the oldest messages, and reads them
    from its voter if a client needs them.

- |
  ## Clients
- key: client.listen
  meaning: >-
    Up to four [addresses](../run/configuration.md#ipv4-and-ipv6) on which the peer serves clients and the HTTP API.
- key: client.path_prefix
  meaning: >-
    A path such as `/realtime`. The client port then serves each of its routes both with and without this prefix.
- key: client.tls.cert, client.tls.key
  meaning: >-
    PEM files with the certificate chain and the private key. If they are set, the addresses in `client.listen` and
    `client.proxy_protocol` accept only [TLS](../run/configuration.md#tls).
- key: client.tls.key_pem
  meaning: The private key itself, in place of `client.tls.key`, if you have only one certificate.
- key: client.tls.ktls
  meaning: >-
    With `auto`, the peer [hands the encryption](tls.md#kernel-tls) of client connections to the Linux kernel
    (kernel TLS).
- key: client.compression
  meaning: >-
    If `true`, the peer compresses WebSocket messages of 256 bytes or more. If a message contains both a secret and
    untrusted text, compression can leak the secret despite TLS.
- key: client.assign
  meaning: >-
    How connections are assigned to worker threads: by the client's address and port (`ip_port`), or by its address
    alone (`ip`).
- key: client.idle_timeout
  meaning: >-
    How long an HTTP connection to the client or admin port may be idle between requests, from `1s` to `24h`. Keep it
    [above your proxy's idle timeout](../run/production.md#settings-for-any-balancer).
- key: client.ping_interval
  meaning: >-
    How often the peer pings each client, in whole seconds from `2s` to `1h`. Event streams at `/events` get a heartbeat
    every 15 s, whatever this key says.
- key: client.min_ping_interval
  meaning: The shortest [ping interval that a client may ask for](protocol.md#noticing-a-dead-peer), in whole seconds.
- key: client.ping_budget
  meaning: >-
    How many extra pings a second the peer grants to all its clients together. Once half are taken, new clients get
    [longer intervals](protocol.md#the-ping-budget) than they ask for. Clients that ask for 5 s or more are exempt, and
    can exceed the budget. `0` means no limit.
- key: client.pong_timeout
  default: '`8s`'
  meaning: How long the peer waits for the reply to a ping before it disconnects the client with code 3012.
- key: client.connect_include_server_time
  meaning: >-
    If `true`, the reply to `connect` includes the field `time`: the peer's current time in Unix milliseconds.
- key: client.drain_time
  meaning: >-
    How long the peer keeps working after SIGTERM while it [gradually disconnects its
    clients](../run/operations.md#a-longer-stop). The maximum is `1h`.
- key: client.unready_grace
  meaning: >-
    How long a peer that is not ready waits before it disconnects its clients, if it [cannot find
    out](../run/operations.md#when-a-peer-is-not-ready) whether another peer could serve them.

- |
  ## Who may connect
- key: client.allowed_origins
  meaning: The [origins of the web pages](../build/auth.md#pages-of-other-origins) that may connect.
- key: client.insecure
  meaning: >-
    For development only. If `true`, clients need no token, and may use all channels of the configured namespaces,
    except channels that begin with `$`. If no API key is set, the HTTP API is open too.
- key: client.allow_anonymous_connect_without_token
  meaning: >-
    If `true`, a client without a token connects as an anonymous user, unless `backend.connect_url` is set. The
    namespace options `allow_..._for_anonymous` say what it may do.
- key: client.disallow_anonymous_connection_tokens
  meaning: If `true`, a client whose token names no user in its `sub` claim is disconnected with code 3507.
- key: client.trusted_addresses
  meaning: >-
    The addresses and networks of your proxies and backends, which are exempt from the [per-address
    limits](../run/production.md#the-clients-address). Your list replaces the default list.
- key: client.forwarded_header
  meaning: >-
    The header in which trusted proxies [pass the client's address](../run/production.md#the-clients-address):
    `x-forwarded-for`, `forwarded`, `auto` for either of the two, or `none`.
- key: client.proxy_protocol
  meaning: >-
    An additional listening address for trusted load balancers that use the [PROXY
    protocol](../../deploy/README.md#the-proxy-protocol), version 1 or 2.
- key: client.metrics
  meaning: >-
    Who may read the [metrics and the status page on the client port](../run/production.md#metrics-on-the-client-port):
    `none`, `trusted` addresses, or `all`.

- |
  ## Limits for clients
- key: client.connection_limit
  default_means: as many as the open-file limit allows
  meaning: How many clients the peer accepts. Further clients get HTTP 503.
- key: client.max_per_address
  default_means: half of the connections that the open-file limit allows, at most 10,000
  meaning: >-
    How many connections one IP address may have to this peer. `auto` does not take `client.connection_limit` into
    account, so if you set that limit, set this one too.
- key: client.connects_per_address
  meaning: >-
    How many connections one IP address may open per second. The rate is averaged over 10 s, so the default allows a
    burst of 10,000.
- key: client.max_per_user
  default_means: unlimited
  meaning: >-
    How many connections one user may have to this peer; further ones get close code 3504. Leave room for a client that
    reconnects before its old connection has timed out.
- key: client.connects_per_user
  default_means: unlimited
  meaning: >-
    How many connections one user may open to this peer per second, averaged over 10 s. Further ones get close code
    3013.
- key: client.channel_limit
  meaning: >-
    How many subscriptions one connection may have, up to 10,000; further ones get error 106. Whatever the value, the
    peer makes at most 128 server-side subscriptions for a client when it connects.
- key: client.commands_per_second
  default_means: unlimited
  meaning: >-
    How many commands one connection may send per second; further ones get error 111. An extra burst of
    `client.channel_limit` commands is allowed, so that a client can resubscribe.
- key: client.new_channels_per_minute
  default_means: 1,000
  meaning: >-
    How many new channels one client may create per minute by publishing to them. Further such publishes get error 106.
    [New patterns count too](limits.md#publishing).

- |
  ## Personal channels
- key: client.subscribe_to_user_personal_channel.enabled
  meaning: If `true`, the peer subscribes each connecting user to the private channel `#USER_ID`.
- key: client.subscribe_to_user_personal_channel.personal_channel_namespace
  default: '`""`'
  meaning: The namespace of the personal channels. If you set one, a user's channel is `NAMESPACE:#USER_ID`.
- key: client.subscribe_to_user_personal_channel.single_connection
  meaning: >-
    If `true`, a user's new connection closes that user's other connections in the whole cluster, with code 3504.

- |
  A user gets no personal channel if the user's id contains `,` or `#`. If personal channels are in the default namespace,
  the id must not contain `:` either.

  `single_connection` closes a user's older connections, but a connection to a peer that is cut off from the cluster stays
  open until that peer is back in contact. If you use edges, set `single_connection` on the voters too.

  ## API and tokens

  [auth.md](../build/auth.md) explains how API keys and tokens are used.
- key: api.key, api.key_file
  meaning: The key of the HTTP API. Without any API key, every request gets HTTP 401, unless `client.insecure` is set.
- key: api.keys
  meaning: Up to 16 further API keys, as a map from a name to a key.
- key: api.scopes
  meaning: For each name in `api.keys`, the API methods that its key may call, or `all`.
- key: api.client_ca
  meaning: >-
    A PEM file of root or intermediate CA certificates. API callers must then [present a client
    certificate](../build/auth.md#keys-of-the-server-api) from one of these CAs.
- key: token.hmac_secret, token.hmac_secret_file
  meaning: The secret that verifies tokens signed with HS256, HS384 or HS512.
- key: token.hmac_secret_previous, token.hmac_secret_previous_file
  meaning: >-
    A second valid secret, for use while you [replace
    `token.hmac_secret`](../run/configuration.md#replacing-the-token-secret).
- key: token.public_keys
  meaning: A list of PEM files or PEM texts with the public keys that verify tokens.
- key: token.jwks_file
  meaning: A file with a JSON Web Key Set that verifies tokens.
- key: token.jwks_url
  meaning: >-
    The `https://` URL from which the peer [fetches a JSON Web Key Set](../build/auth.md#keys-of-an-identity-provider).
    On this host, `http://` will do.
- key: token.jwks_ca_file
  default: the host's CA certificates
  meaning: A PEM file of the CA certificates to trust when fetching `token.jwks_url`.
- key: token.leeway
  meaning: How far a token's start time (`nbf`) may be ahead of the peer's clock. Its expiry (`exp`) has no leeway.
- key: token.issuer
  default: any issuer
  meaning: The value that every token must have in its `iss` claim.
- key: token.audience
  meaning: >-
    The value that every token must have in its `aud` claim, or `none` if your tokens [have no
    audience](../build/auth.md#the-audience). It is required with `token.jwks_url` or `token.jwks_file`.

- |
  A public key for tokens may be:

  - RSA with at least 2048 bits, for the algorithms RS256 to RS512 and PS256 to PS512.
  - P-256, P-384 or P-521, for ES256 to ES512.
  - Ed25519, for EdDSA.

  ## Backend

  [auth.md](../build/auth.md#calling-your-backend) explains the requests that a peer sends to your backend.
- key: backend.connect_url, backend.refresh_url, backend.subscribe_url, backend.publish_url, backend.rpc_url
  meaning: The HTTP or HTTPS URL of your backend for each [kind of request](../build/auth.md#requests).
- key: backend.events_url
  meaning: The URL to which the peer posts [events](../build/auth.md#events), such as a client's disconnect.
- key: backend.disconnect_events
  meaning: If `true`, the peer posts an event to `backend.events_url` for every client that disconnects.
- key: backend.key, backend.key_file
  meaning: The key that the peer sends to your backend in `X-API-Key`.
- key: backend.static_headers
  meaning: >-
    A map of headers to add to every backend request. An entry `NAME_file: PATH` reads the value of the header NAME from
    a file. A header forwarded from the client overrides one in this map.
- key: backend.headers
  meaning: >-
    The names of the headers that the peer copies from a client's HTTP request into its requests to your backend.
- key: backend.emulated_headers
  meaning: >-
    An SDK can [send headers inside its `connect` command](../build/auth.md#forwarding-headers). This key lists which of
    those headers the peer forwards to your backend.
- key: backend.ca_file
  default: the host's CA certificates
  meaning: A PEM file of the CA certificates to trust for backend URLs with `https://`.
- key: backend.timeout
  meaning: The time limit for one whole backend request, from `100ms` to `30s`.
- key: backend.connections
  meaning: How many connections each worker thread may open to each backend URL.
- key: backend.concurrency
  meaning: How many requests to `backend.subscribe_url` may run in parallel for one client.
- key: backend.accept_2xx
  default: '`true`, or `false` if `backend.empty_answer_grants` is set'
  meaning: >-
    If `true`, the peer treats any 2xx status from your backend as success. If `false`, it requires status 200, except
    for RPC calls and events.
- key: backend.empty_answer_grants
  meaning: If `true`, your backend can allow a subscribe or publish by responding with `{}`.
- key: backend.refresh_tokens
  meaning: >-
    Whether the peer [asks your backend](../build/auth.md#refreshing) to extend a connection whose token expires:
    `always`, `never`, or `late`. With `late`, it asks only if the client has not renewed the token in time.
- key: backend.refresh_grace
  meaning: >-
    How long a client stays connected past its connection's expiry time while requests to `backend.refresh_url` fail.

- |
  ## MQTT

  MQTT is off, and opens no port, until you set `mqtt.namespace`. The other keys here need that one.

  ```yaml
  mqtt:
    namespace: "@mqtt"
    users:
      sensor:
        password_file: /etc/dunlin/sensor.password
        acl: {publish: ["sensors/{client}/#"]}
  namespaces:
    - name: "@mqtt"
  ```
- key: mqtt.namespace
  meaning: >-
    The [tree](../build/last-values.md#trees) that holds the topics. With `"@mqtt"`, the topic `a/b` is the channel
    `@mqtt:a/b`. The tree must be in `namespaces`, without `conflation`, `subscribe_proxy_enabled` and
    `publish_proxy_enabled`.
- key: mqtt.listen
  default: '`:1883`, or `127.0.0.1:1883` with `--dev`'
  meaning: The address for MQTT without TLS, or `none`. WebSocket clients use the path `/mqtt` on the client port.
- key: mqtt.tls_listen
  meaning: The address for MQTT over TLS, usually `:8883`. It uses the certificates of `client.tls.cert`.
- key: mqtt.proxy_protocol
  meaning: >-
    An additional address for MQTT through trusted load balancers that use the [PROXY
    protocol](../../deploy/README.md#the-proxy-protocol). If `mqtt.tls_listen` is set, it accepts only TLS.
- key: mqtt.client_ca
  meaning: >-
    A PEM file of the authorities that sign the certificates of MQTT clients. It needs `mqtt.tls_listen`, and also applies
    to `mqtt.proxy_protocol`. A certificate's first common name, or else its first DNS name, is the user, who needs no password
    in `mqtt.users`. A certificate that does not verify fails the handshake. A client without one logs in as usual.
- key: mqtt.crl_file
  meaning: >-
    A PEM file of revocation lists from the authorities in `mqtt.client_ca`. It [locks out](../build/mqtt.md#lock-a-device-out)
    the clients whose certificates or intermediate authorities it lists.
- key: mqtt.require_certificate
  meaning: Admits only clients with a certificate of `mqtt.client_ca`, and so none at the plain port or over WebSocket.
- key: mqtt.users
  meaning: >-
    A map from user names to their logins. Each user has one of `password`, `password_file` and `password_hash`. A hash
    is [one of `mosquitto_passwd`](../build/mqtt.md#password-hashes). With `disabled: true`, the user
    cannot log in by any means. The optional `acl` adds rights in the lists `subscribe` and `publish`, and takes them away in
    `deny`. Each has up to 64 topic filters, in which `{user}` stands for the user name and `{client}` for the client id.
- key: mqtt.users_file
  meaning: >-
    A YAML file of up to 64 MiB with further users, in the form of `mqtt.users`. Use it for a fleet, since the
    configuration file may have only 128 KiB.
- key: mqtt.password_file
  meaning: >-
    A file of up to 64 MiB with further users, as `mosquitto_passwd` writes it. To give such a user an `acl`, list the
    user in `mqtt.users` without a password.
- key: mqtt.acl_file
  meaning: >-
    A file of up to 64 MiB with [rights](../build/mqtt.md#mosquittos-acl-file), in the form of Mosquitto's `acl_file`.
- key: mqtt.drop_refused
  meaning: >-
    Acknowledges, drops and logs a [refused publish](../build/mqtt.md#refusals) of MQTT 3.1 or 3.1.1 that can never
    succeed. With `false`, the connection is closed, and a client that repeats the publish gets no later one through.
- key: mqtt.will_grace
  default_means: no grace
  meaning: >-
    How long a [will waits](../build/mqtt.md#late-wills) for its client to return, if the peer itself has ended
    the connection.
- key: mqtt.events_topic
  meaning: >-
    The topic for [connection events](../build/mqtt.md#connection-events), such as `$SYS/connections`.
- key: mqtt.session_expiry_max
  default: '`7d`'
  meaning: >-
    The longest time for which a session outlives its connection. A persistent session of MQTT 3.1.1 lasts this long.
- key: mqtt.to_kafka
  meaning: >-
    The routes that export messages to Kafka, such as `[{name: gps, filter: cars/+/gps, topic: gps}]`.
- key: mqtt.from_kafka
  meaning: >-
    The routes that import records from Kafka, such as `[{name: commands, topic: commands, to: "cars/{key}/command"}]`.

- |
  ### Fields of a route

  Routes need `kafka.brokers`, and a change needs a restart. Both lists together have at most 16. To set one field, use
  `--set mqtt.to_kafka.NAME.FIELD=VALUE` or `DUNLIN_MQTT_TO_KAFKA_NAME_FIELD`. A variable reaches only names without
  capitals and `-`. In `key` and `to`, write `{{` and `}}` for braces.

  | field | list | default | meaning |
  |---|---|---|---|
  | `name` | both | required | Identifies the route's saved position. It has 1 to 32 letters, digits, `-` and `_`, and is unique across both lists. |
  | `topic` | both | required | The name of one topic of Kafka. |
  | `filter` | `to_kafka` | required | The MQTT filter of the messages to export, without the namespace. |
  | `key` | `to_kafka` | the MQTT topic | The record's key, as a template with `{level:N}`, `{topic}`, `{user}` and `{client}`. The first level is 1. |
  | `direct` | `to_kafka` | `false` | A device's own peer sends its publishes to Kafka, and MQTT subscribers do not get them. The filter must match neither another route's topics nor `mqtt.events_topic`. |
  | `to` | `from_kafka` | required | The MQTT topic, as a template with `{key}`, `{topic}` and `{header:NAME}`. It must begin with a fixed level, and must not reach `mqtt.events_topic`. |
  | `expiry` | `from_kafka` | | How long after the record's timestamp the message expires, at least `1s`. |
  | `retain` | `from_kafka` | `false` | Records become retained messages, and tombstones delete them. |
  | `start` | `from_kafka` | `newest` | Where a new route begins to read: `newest` or `oldest`. |

- |
  ## Namespaces

  A channel's name [selects its namespace](../start/concepts.md#channels). Using a channel whose namespace is not configured gives
  error 102.

  You can configure up to 64 namespaces, including the default one. The default namespace has the name `""`, and the name
  `/` is reserved for the channels of [`kafka.topics`](#kafka). A name that begins with `@`, such as `"@iot"`, makes the
  namespace a [tree](../build/last-values.md#trees), which has wildcards and other defaults for history and recovery.

  ### History and recovery
- option: history_size, history_ttl
  default_means: no history
  meaning: >-
    How many messages each channel keeps, and for how long. Set both. A tree has defaults. `history_size` does not
    limit what waits for MQTT's persistent sessions and shares.
- option: history_meta_ttl
  default_means: 30 days, or 1 hour if `allow_publish_for_client` or `allow_publish_for_subscriber` is set
  meaning: >-
    How long the peers keep an unused channel, with its position, in memory. If `history_ttl` is longer, that time
    applies instead. A channel that has a last value is never dropped.
- option: max_memory
  default_means: no limit of its own, as with 0
  meaning: >-
    The memory above which the namespace [loses messages early](limits.md#when-memory-is-full), without a warning. It
    reserves nothing. Write at least 16 times `store.max_message_size`, and at most the voters' `store.max_memory`, or
    `kafka.history_memory` for a Kafka namespace. A Kafka namespace that keeps each key's newest record cannot have it.
- option: force_recovery
  default: '`true` if the namespace has a history'
  meaning: >-
    Every subscriber can recover the messages that it missed. With `false`, a subscriber can only if it sets the SDK
    option `recoverable`, and may read history or has `allow_recovery`.
- option: allow_recovery
  meaning: With `force_recovery` off, subscribers that set the SDK option `recoverable` can still recover.
- option: force_recovery_mode
  meaning: >-
    What a recovering client receives: with `stream` all missed messages, and with `cache` only the newest one.
- option: force_positioning, allow_positioning
  meaning: >-
    With `force_positioning`, every subscriber is told if it misses a message. With `allow_positioning`, only
    subscribers that set the SDK option `positioned` are told. A subscriber that may read history can use that SDK
    option even if both settings are off.
- option: last_value
  meaning: >-
    If `true`, the cluster keeps each channel's [newest message](../build/last-values.md#last-values), and sends it to
    new subscribers.
- option: last_value_ttl
  default_means: for ever
  meaning: How long a channel's last value is kept after it was published.
- option: announce_deletions
  default: on in a tree, with `last_value` and with `kafka_latest`
  meaning: >-
    Subscribers get a message with the tag `deleted` when a last value is [deleted or
    expires](../build/last-values.md#deletions).
- option: conflation
  meaning: >-
    With `slow`, a subscriber that falls behind [skips to the channel's newest
    message](../build/last-values.md#conflation). An interval such as `100ms` also limits each channel to one delivered
    message per interval.

- |
  [When memory is full](limits.md#when-memory-is-full), messages and empty channels go sooner than these options say.

  ### Permissions

  [auth.md](../build/auth.md#who-may-subscribe) explains how the options below combine with tokens, and with private channels,
  whose names begin with `$` or contain `#`.
- option: allow_subscribe_for_client
  meaning: If `true`, any authenticated user may subscribe without a subscription token.
- option: allow_user_limited_channels
  meaning: >-
    If `true`, users whose ids follow a `#` in the channel's name, as in `chat#7,8`, may subscribe without a
    subscription token.
- option: allow_publish_for_client, allow_history_for_client, allow_presence_for_client
  meaning: >-
    If `true`, any authenticated user may publish, read history or read presence, respectively, even without
    subscribing.
- option: allow_publish_for_subscriber, allow_history_for_subscriber, allow_presence_for_subscriber
  meaning: >-
    If `true`, an authenticated user may publish, read history or read presence, respectively, in the channels to which
    it is subscribed.
- option: >-
    allow_subscribe_for_anonymous, allow_publish_for_anonymous, allow_history_for_anonymous,
    allow_presence_for_anonymous
  meaning: >-
    If `true`, anonymous clients may subscribe, publish, read history or read presence, respectively, wherever the other
    `allow_...` options let authenticated users do so.
- option: subscribe_proxy_enabled
  meaning: If `true`, the peer asks `backend.subscribe_url` whether a client may subscribe.
- option: publish_proxy_enabled
  meaning: If `true`, the peer asks `backend.publish_url` whether a client may publish.

- |
  Only trees and namespaces that read from Kafka have the options below. In a Kafka namespace, the two lists need
  `allow_wildcards`.
- option: allow_wildcards
  default: '`true` in a tree, otherwise `false`'
  meaning: >-
    Clients may subscribe to [patterns](../build/last-values.md#patterns). If it is `false`, a pattern in a tree gets
    error 108, and in a [Kafka namespace](../build/last-values.md#patterns-over-kafka-topics) `+` and `#` are ordinary
    characters.
- option: subscribe_patterns, publish_patterns
  default: none
  meaning: >-
    [Lists of channels and patterns](../build/auth.md#lists-of-channels-and-patterns), such as `["devices/{user}/#"]`,
    to which every authenticated user may subscribe or publish, respectively. In the namespace of MQTT, `{client}`
    stands for the client id.

- |
  ### Presence and messages
- option: presence
  meaning: If `true`, the command `presence` lists a channel's subscribers, and `presence_stats` counts them.
- option: join_leave
  meaning: >-
    If `true`, a subscriber can ask to be notified when other clients join or leave the channel. The subscriber needs
    the right to read presence.
- option: force_push_join_leave
  meaning: If `true`, every subscriber is notified of joins and leaves, without asking.
- option: occupancy_events
  meaning: >-
    If `true`, your backend gets an [event](../build/auth.md#events) when a channel gains its first subscriber or loses
    its last.
- option: new_channels_per_minute
  default_means: 20,000, or 1,000,000 in the namespace of MQTT
  meaning: >-
    How many channels the clients of one peer may create in this namespace per minute, in total. Beyond that, a publish
    to a new channel gets error 106. If a few users took most of them, the others get [a
    reserve](limits.md#the-quota-of-new-channels). [New patterns count too](limits.md#publishing).
    The HTTP API is exempt.
- option: allowed_delta_types
  meaning: >-
    With `fossil`, a client may ask for [deltas](protocol.md#deltas): it then receives a message as the difference from
    the previous one, in the Fossil format.
- option: allow_tags_filter
  meaning: If `true`, clients may [filter](protocol.md#filters) messages by their tags.
- option: publication_data_format
  meaning: >-
    With `binary`, a message may be any bytes. Publish them in the HTTP API's field `b64data`, or from a client that
    uses [Protocol Buffers](protocol.md#protocol-buffers). A subscriber that uses JSON is disconnected with code 3506
    when a message is not JSON. Use `binary` only if all peers run a release that supports it.

- |
  ## Kafka

  [kafka.md](../build/kafka.md) explains how Dunlin reads and writes topics.

  ```yaml
  kafka:
    brokers: [kafka1:9092]
    topics: [prices, "re:^live[.]"]
    librdkafka: {security.protocol: sasl_ssl, sasl.mechanisms: SCRAM-SHA-512,
                 sasl.username: dunlin, sasl.password_file: /run/secrets/kafka}
  namespaces:
    - {name: orders, kafka_topic: orders, history_size: 100, history_ttl: 5m}
  ```
- key: kafka.brokers
  meaning: The bootstrap brokers, each as `host:port`.
- key: kafka.topics
  meaning: >-
    The topics to deliver to clients. Each record goes to the channel `/TOPIC/KEY`, named after its topic and key. Each
    entry is a topic's name, or `re:` followed by a POSIX extended regular expression.
- key: kafka.librdkafka
  meaning: >-
    [Settings for the Kafka client library](../build/kafka.md#the-first-record), by librdkafka's own names. Each also
    has an environment variable, such as `DUNLIN_KAFKA_LIBRDKAFKA_SASL_PASSWORD`.
- key: kafka.partitioner
  meaning: >-
    How your producers map keys to partitions: `murmur2` (Java's default), `crc32` (librdkafka's default) or `fnv1a`
    (Sarama's default).
- key: kafka.oauth_token_file
  meaning: >-
    A file with the token for `sasl.mechanisms: OAUTHBEARER`.
- key: kafka.read
  meaning: >-
    If `false`, an edge [gets Kafka records from its voter](../build/kafka.md#at-an-edge) instead of reading them from
    the brokers.
- key: kafka.topic_ids
  meaning: >-
    Makes a topic's id part of its [epochs](../build/kafka.md#topic-ids), if librdkafka can ask for the id. In the
    tarball and the image, the default is `false`.
- key: kafka.max_memory
  meaning: >-
    The memory for buffering records that the peer reads from or writes to Kafka, at least `16MiB`. If there are both
    Kafka channels and routes of MQTT, each get half.
- key: kafka.history_memory
  meaning: The [memory for the history](../build/kafka.md#memory) of Kafka channels, in addition to `store.max_memory`.

- |
  Anchor each regular expression for topics with `^`. An unanchored pattern such as "re:px" would also read the topic
  "internal.px.dlq", so the peer warns about it.

  The channels from `kafka.topics` belong to a namespace named `/`. It keeps up to 100 messages per channel from the last
  5 minutes. Like any namespace, it is closed until a token or its entry in `namespaces` grants access. With
  `{name: /, allow_subscribe_for_client: true}`, every authenticated user may read every key.
- option: kafka_topic
  meaning: The topic whose records go to this namespace's channels, as a name or as `re:REGEX`.
- option: kafka_channel
  default: '`NAMESPACE:{key}`, or `NAMESPACE:{topic}/{key}` if `kafka_topic` is a regular expression'
  meaning: The template for the name of a record's channel. It must begin with the namespace's name and a colon.
- option: kafka_direction
  meaning: >-
    Whether the namespace reads its topic (`in`), [writes to it](../build/kafka.md#publishing-to-kafka) (`out`), or does
    `both`.
- option: kafka_tags
  meaning: >-
    The names of up to 16 record headers that the peer copies into the message's tags, by which clients can
    [filter](protocol.md#filters).
- option: kafka_payload
  meaning: >-
    The format of the records' values: `json`, `text`, `base64`, or one of the [Schema Registry
    formats](../build/kafka.md#kinds-of-topics) `registry_json`, `registry_avro` and `registry_protobuf`.
- option: kafka_tombstones
  meaning: >-
    What happens to a record without a value: `publish` delivers the message `null` with the tag deleted=true, and
    `drop` skips the record.
- option: kafka_bad_keys
  meaning: >-
    What happens to a record whose key is not valid in a channel's name: `drop` skips the record, and `base64url`
    encodes the key.
- option: kafka_key
  meaning: >-
    How your producers [encode record keys](../build/kafka.md#kinds-of-topics): `text`, `json`, `int32` or `int64`.
- option: kafka_key_field
  meaning: For JSON keys, the field whose value goes into the channel's name, such as `payload.id`.
- option: kafka_private_keys
  default: '`true`'
  meaning: >-
    If `true`, a `#` in a record's key makes the record's channel [private](../build/auth.md#who-may-subscribe), like
    any channel with `#` in its name. If `false`, the `#` is an ordinary character.
- option: kafka_partitioner
  default_means: the value of `kafka.partitioner`
  meaning: How this topic's producers map keys to partitions, if that differs from `kafka.partitioner`.
- option: kafka_latest
  meaning: >-
    If `true`, the peer keeps the [newest record of every key](../build/kafka.md#latest-values), and sends it to each
    new subscriber of that key's channel.

- |
  If several namespaces match a topic, its records go to the namespace whose `kafka_topic` is the topic's exact name.
  Otherwise the first namespace with a matching regular expression gets them.

  A `kafka_channel` template may use `{key}` and `{topic}`. If the namespace only reads from Kafka
  (`kafka_direction: in`), the template may also use `{header:NAME}` for the value of a record's header.

  With `kafka_payload: text`, a UTF-8 value is delivered as a JSON string. With `base64`, any bytes are delivered as a
  base64 string.
