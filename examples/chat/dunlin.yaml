client:
  insecure: false
  allowed_origins: ["http://localhost:3000", "http://127.0.0.1:3000"]
namespaces:
  # Only the backend publishes messages, and only a subscription token lets a page read them.
  - {name: room, history_size: 100, history_ttl: 1h}
  # Who is online and who is typing needs a subscription token too, but no history.
  - name: activity
    presence: true
    join_leave: true
    allow_presence_for_subscriber: true
    allow_publish_for_subscriber: true
  # Only ann may subscribe to "user:#ann".
  - {name: user, allow_user_limited_channels: true, history_size: 100, history_ttl: 1h}
