# For version 11 of Centrifugo's chart.
replicaCount: 3
service: {port: 8100}
ingress:
  enabled: true
config:
  engine: redis
  admin: true
  allowed_origins: ["https://*.shop.example"]
  api_handler_prefix: /live/api
  user_subscribe_to_personal: true
  user_personal_channel_namespace: inbox
  proxy_connect_endpoint: http://backend.test/realtime/connect
  proxy_subscribe_endpoint: http://backend.test/realtime/subscribe
  proxy_static_http_headers: {X-From: realtime}
  namespaces:
    - {name: inbox, allow_user_limited_channels: true}
    - name: chat
      history_size: 50
      history_ttl: 1.5h
      force_recovery: true
      allow_subscribe_for_client: true
      allow_publish_for_subscriber: true
    - {name: orders, proxy_subscribe: true}
env:
  TZ: UTC
  CENTRIFUGO_PROXY_HTTP_HEADERS: Cookie Origin
  CENTRIFUGO_WEBSOCKET_HANDLER_PREFIX: /live/connection/websocket
envSecret:
  - name: CENTRIFUGO_REDIS_PASSWORD
    secretKeyRef: {name: redis, key: password}
secrets:
  tokenHmacSecretKey: 5f0c7a52-8d1e-4b7b-a0c3-6e2f91d4b8aa
  apiKey: c1b7e3d0-42aa-4f55-9d06-7b3e58f0a912
  adminPassword: hunter2
  grpcApiKey: ""
