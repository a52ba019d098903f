# Secrets come from the environment.
http_server:
  port: 8000
  internal_port: "9000"
log: {level: trace}
engine:
  type: redis
  redis: {address: "redis://cache:6379"}
prometheus: {enabled: True}
api_key: left over from version five
websocket:
  compression: true
  handler_prefix: /live/connection/websocket
http_api:
  handler_prefix: /live/api
client:
  allowed_origins: ["https://*.shop.example", "http://localhost:*"]
  token:
    hmac_secret_key: overridden by the variable
  subscribe_to_user_personal_channel: {enabled: true, personal_channel_namespace: inbox}
  proxy:
    connect: &proxy
      enabled: true
      endpoint: http://backend.test/realtime/connect
      http_headers: [Cookie, Origin]
      http:
        static_headers: {X-From: realtime}
    refresh:
      <<: *proxy
      endpoint: http://backend.test/realtime/refresh
proxies:
  - name: shop
    endpoint: http://backend.test/realtime/subscribe
    timeout: 5s
channel:
  without_namespace: {presence: true}
  namespaces:
    - {name: inbox, allow_user_limited_channels: true}
    - name: chat
      history_size: 50
      history_ttl: 1.5h
      force_recovery: true
      allow_subscribe_for_client: true
      allowed_delta_types: [fossil]
    - {name: orders, subscribe_proxy_enabled: true, subscribe_proxy_name: shop}
