# The namespace "/" has the channels /TOPIC/KEY of the topics in kafka.topics.
namespaces:
  - name: /
    allow_wildcards: true # one subscription covers all keys
    kafka_latest: true # a new subscriber first gets each key's newest record
    conflation: 250ms # and then at most four records a second for each key
