/* base/limits.h: how much peers, clients and messages may ask of a peer, with the reason for each
 * size. A queue, table or timer that is one folder's own business has its bound in that folder's
 * headers. The caller that reaches a bound gets an error that says so; nothing grows past one. */
#ifndef DUN_BASE_LIMITS_H
#define DUN_BASE_LIMITS_H

enum {
    /* cluster */
    DUN_VOTERS_MAX = 7,    /* quorums beyond 7 only cost latency */
    DUN_REPLICAS_MAX = 32, /* peers that hold all groups: voters and learners */
    DUN_PEERS_MAX = 1024,  /* members SWIM tracks, voters and others */
    DUN_GROUPS_MAX = 256,  /* fixed when the cluster forms */
    DUN_GROUPS_DEFAULT = 64,
    DUN_NAME_MAX = 63,  /* a peer's name, bytes */
    DUN_ZONE_MAX = 63,  /* the name of its zone, bytes */
    DUN_ADDR_MAX = 127, /* "host:port", bytes */
    DUN_META_MAX = 512, /* SWIM metadata of one peer, bytes */
    DUN_JOIN_MAX = 16,  /* entries of `join`, addresses or names */
    DUN_SEEDS_MAX = 64, /* addresses that these names have; a few that answer are enough */

    /* messages */
    DUN_CHANNEL_MAX = 255,     /* channel name, bytes */
    DUN_PAYLOAD_MAX = 1 << 20, /* data of one publication: the highest store.max_message_size */
    DUN_PAYLOAD_DEFAULT = 64 << 10, /* its default */
    DUN_KEY_MAX = 128,              /* idempotency key */
    DUN_TAGS_MAX = 4 * 1024,        /* tags of one publication as JSON */
    DUN_INFO_MAX = 4 * 1024,        /* publisher info as JSON */
    DUN_OP_MAX = DUN_PAYLOAD_MAX + DUN_TAGS_MAX + DUN_INFO_MAX + 1024, /* one encoded operation */

    /* peer frames */
    DUN_PACKET_SOFT_MAX = 64 * 1024,                       /* flush a packet beyond this */
    DUN_PACKET_MAX = 3 * DUN_PACKET_SOFT_MAX + DUN_OP_MAX, /* of the replication plane */
    /* Unfinished packets at one peer port, from connections that have not shown the cluster key. */
    DUN_STRANGERS_BYTES_MAX = 64 << 20,

    /* store */
    DUN_CHANNELS_PER_GROUP_MAX = 1 << 20,
    DUN_IDEMPOTENCY_TTL_MS = 5 * 60 * 1000,
    /* With more keys in that time the oldest are forgotten sooner, but none that a client may
     * still be retrying: 8,738 a second into one group are remembered that long. */
    DUN_IDEMPOTENCY_PER_GROUP_MAX = 1 << 18,
    DUN_IDEMPOTENCY_KEEP_MS = 30 * 1000,
    DUN_KEYS_SHARE = 8,           /* keys may take this fraction (1/8) of the store's memory, */
    DUN_KEYS_BYTES_MIN = 1 << 20, /* but at least this much */
    DUN_NAMESPACES_MAX = 64,
    DUN_HISTORY_SIZE_MAX = 1 << 20,

    /* replication, per group */
    DUN_INFLIGHT_MAX = 1024,          /* ops prepared, not yet committed; also the request window */
    DUN_LOG_BYTES_MAX = 4 << 20,      /* each group's share of the one budget for all logs */
    DUN_REQUEST_WINDOW = 4096,        /* request numbers of one origin remembered */
    DUN_PENDING_MAX = 1 << 16,        /* publishes that wait at one peer, in all groups, */
    DUN_PENDING_BYTES_MAX = 64 << 20, /* and their bytes; of one group no more than its log holds */
    DUN_SNAPSHOT_CHUNK = 48 * 1024,
    DUN_SNAPSHOTS_OUT_MAX = 8, /* groups that a peer sends to another at a time */

    /* clients */
    DUN_CLIENT_FRAME_MAX = 64 * 1024, /* one command from a client */
    DUN_HTTP_HEADER_MAX = 16 * 1024,
    DUN_HTTP_BODY_MAX = 1 << 20,     /* this and the frame grow with store.max_message_size */
    DUN_HTTP_CHUNKS_MAX = 64 * 1024, /* chunk headers of one request body; 7 bytes a chunk */
    DUN_CLIENT_CHANNELS_MAX = 128,
    DUN_CLIENT_HISTORY_MAX = 300,   /* publications in one reply */
    DUN_CLIENT_REPLY_MAX = 1 << 20, /* one message to a client; SDKs refuse larger ones */
    /* Channels created in a minute by one client, and by all clients of a peer in a namespace. With
     * three peers and 300 s of history these take a quarter of the default memory. */
    DUN_CLIENT_NEW_CHANNELS_DEFAULT = 1000,
    DUN_NAMESPACE_NEW_CHANNELS_DEFAULT = 20000,
    DUN_CLIENT_COMMANDS_MAX = 512, /* commands in flight of one client */
    DUN_CONNS_PER_WORKER_MAX = 1 << 20,
    DUN_PING_S_MIN = 2,    /* faster, and pings are a load of their own */
    DUN_PING_S_MAX = 3600, /* the server finds a dead client no sooner */
    DUN_PING_S_DEFAULT = 25,
    DUN_PONG_S_DEFAULT = 8, /* or just below a shorter ping interval */

    /* A data directory takes at most so many times store.max_memory, and these bytes. */
    DUN_DISK_PER_MEMORY = 4,
    DUN_DISK_EXTRA_BYTES = 256 << 20,

    /* codecs */
    DUN_JSON_DEPTH_MAX = 56, /* nesting of what clients send */
    DUN_JSON_REPLY_DEPTH_MAX =
        64, /* nesting of replies: a reply wraps such a value in up to seven levels */
    DUN_HTTP_HEADERS_MAX = 64,   /* header lines of one message: a table on the stack */
    DUN_TOKEN_MAX = 16 * 1024,   /* one JWT */
    DUN_API_CHANNELS_MAX = 4096, /* channels of one broadcast */
    DUN_API_BATCH_MAX = 1024,    /* commands of one batch */
};

_Static_assert(DUN_INFLIGHT_MAX <= DUN_REQUEST_WINDOW,
               "a request outstanding at its origin must still be in the window");

#endif
