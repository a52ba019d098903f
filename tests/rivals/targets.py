"""The rows of the tables in the manual and in README.md. Those with a target come first, and are in the chart."""

from dataclasses import replace

from comparison import Comparison

MEMORY, BACKGROUND, ALWAYS, TOGETHER = "memory", "`background`", "`always`", "`together`"
BUN, CENTRIFUGO, WITH_REDIS = ("bun",), ("centrifugo",), ("centrifugo2+redis",)
NATS, NATS_CLUSTER, MOSQUITTO = ("nats1",), ("nats3",), ("mosquitto",)
Goals = dict[int, float | None]  # the target for each load


def publishes(title: str, metric: str, sync: str, goals: Goals, unit: str = "") -> list[Comparison]:
    """Dunlin's links are encrypted, and JetStream has its nearest way to sync. With a unit, the metric is a latency."""
    work, mode = ("W2d", f"`{sync}`") if sync else ("W2", MEMORY)
    ours, rival = f"dunlin3+key {sync}".strip(), f"jetstream3 {sync}"
    return [
        Comparison(work, title, mode, f"{n} in flight", metric, ours, (rival,), {"inflight": str(n)}, target,
                   lower_is_better=bool(unit), unit=unit)
        for n, target in goals.items()
    ]


def together(c: Comparison, target: float | None) -> Comparison:
    """The same comparison, with one voter as the primary of all groups."""
    name, space, rest = c.ours.partition(" ")
    return replace(c, ours=f"{name}+together{space}{rest}", mode=f"{c.mode}, {TOGETHER}", target=target)


def per_cpu(sync: str, inflight: int) -> Comparison:
    return publishes(PER_CPU, "acked_cpu_s", sync, {inflight: None})[0]


def in_tree(sync: str, inflight: int) -> Comparison:
    rival = "jetstream3 always" if sync else "jetstream3 1 stream"
    return replace(per_cpu(sync, inflight), work="W2t", title=f"{PER_CPU}, into a tree", rivals=(rival,))


def with_three_leaders(sync: str, inflight: int) -> Comparison:
    rival = "jetstream3 always, 3 streams" if sync else "jetstream3 3 streams"
    return replace(per_cpu(sync, inflight), title=f"{PER_CPU}, against three leaders", rivals=(rival,))


def fanout(work: str, title: str, rivals: tuple[str, ...], goals: Goals) -> list[Comparison]:
    return [
        Comparison(work, title, MEMORY, f"{n} in flight", "deliv_cpu_s", "dunlin1", rivals, {"window": n}, target)
        for n, target in goals.items()
    ]


def to_users(mode: str, ours: str, target: float | None) -> list[Comparison]:
    title = "HTTP publishes per CPU-second, to 10,000 users"
    return [
        Comparison("W7", title, mode, "not batched", "deliv_cpu_s", ours, WITH_REDIS, {"batch": 1}, target),
        Comparison("W7", title, mode, "100 in a batch", "deliv_cpu_s", f"{ours}, parallel", WITH_REDIS,
                   {"batch": 100}, target),
    ]


def from_python(style: str) -> list[Comparison]:
    load, ours, where = f"64 callers, {style}", "dunlin3+key always", {"style": style}
    return [
        Comparison("W7p", "Publishes from Python per CPU-second of the servers", ALWAYS, load, "acked_cpu_s", ours,
                   WITH_REDIS, where, target=2),
        Comparison("W7p", "CPU time of the Python process for a publish", ALWAYS, load, "python_us", ours, WITH_REDIS,
                   where, target=1, lower_is_better=True, unit="µs"),
    ]


def idle_tls(rivals: tuple[str, ...], target: float | None) -> Comparison:
    return Comparison("W3t", "Memory of an idle TLS connection", MEMORY, "10,000 clients", "rss_bytes_conn", "dunlin1",
                      rivals, target=target, lower_is_better=True, unit="bytes")


def handshakes(title: str, metric: str) -> list[Comparison]:
    return [Comparison("W3t", title, MEMORY, "10,000 clients", metric, "dunlin1", rival) for rival in (BUN, CENTRIFUGO)]


def last_values(title: str, metric: str) -> Comparison:
    return Comparison("W10", title, MEMORY, "100,000 values", metric, "dunlin1", MOSQUITTO, lower_is_better=True,
                      unit="ms")


def failover(statistic: str, metric: str) -> Comparison:
    return Comparison("W5", f"{statistic} pause of publishing after a voter is killed", MEMORY, "three voters", metric,
                      "dunlin3", (), lower_is_better=True, unit="ms")


def mqtt_publishes(rivals: tuple[str, ...], target: float | None) -> Comparison:
    return Comparison("W13", "Replicated MQTT publishes with QoS 1 per CPU-second", BACKGROUND, "64 in flight",
                      "acked_cpu_s", "dunlin3+key background", rivals, target=target)


def mqtt_fanout(load: str, ours: str, rivals: tuple[str, ...], target: float | None) -> Comparison:
    return Comparison("W14", "MQTT deliveries per CPU-second, to 1,000 subscribers, 16 in flight", MEMORY, load,
                      "deliv_cpu_s", ours, rivals, target=target)


def mqtt_idle(load: str, topics: int) -> Comparison:
    return Comparison("W15", "Memory of an idle MQTT client, over three voters", MEMORY, load, "rss_bytes_conn",
                      "dunlin3+key", MOSQUITTO, {"channels": topics}, 1.5, lower_is_better=True, unit="bytes")


def route_cost(load: str, ours: str, route: str, rival: str, its_route: str, target: float | None) -> Comparison:
    return Comparison("W18", "CPU time for a message between a device and Kafka", MEMORY, load, "cpu_us", ours,
                      (rival,), {"route": route}, target, lower_is_better=True, rival_where={"route": its_route},
                      unit="µs")


def direct_at(edges: int) -> list[Comparison]:
    ours, load, where = f"dunlin3+{edges}edges+key", f"edges: {edges}", {"route": "direct"}
    return [
        Comparison("W18", "The edges' CPU time for a direct publish, against one edge", MEMORY, load, "edges_us", ours,
                   ("dunlin3+1edges",), where, 1.15, lower_is_better=True, unit="µs"),
        Comparison("W18", "The voters' CPU time for a direct publish", MEMORY, load, "voters_us", ours, (), where, 1,
                   lower_is_better=True, unit="µs"),
    ]


PER_CPU = "Replicated publishes per CPU-second"
FANOUT = "Deliveries per CPU-second, to 1,000 subscribers"
WILDCARD = "Deliveries per CPU-second, to 1,000 subscribers of a pattern"
FANOUT_TLS = "Deliveries over TLS per CPU-second"

TARGETS = [
    *publishes("Replicated publishes a second", "acked_s", "always", {64: 2, 256: 2}),
    *publishes("Median latency of a replicated publish", "p50_us", "always", {1: 0.6}, unit="µs"),
    *publishes(PER_CPU, "acked_cpu_s", "background", {64: 2.5, 256: 2.5}),
    *publishes(PER_CPU, "acked_cpu_s", "", {1: 3, 64: 3, 256: 3}),
    together(per_cpu("always", 64), 1.6),
    together(per_cpu("always", 256), 2.3),
    together(per_cpu("", 64), 2.8),
    together(per_cpu("", 256), 3.5),
    together(to_users(ALWAYS, "dunlin3+2edges+key always", None)[0], 1.2),
    Comparison("W5", "Median pause of publishing after the leading voter is killed", f"{MEMORY}, {TOGETHER}",
               "three voters", "gap_p50_ms", "dunlin3+together", ("dunlin3",), target=2, lower_is_better=True,
               rival_where={"system": "dunlin3"}, unit="ms"),
    Comparison("W2g", "Publishes per CPU-second, 10,000 channels against 100", MEMORY, "256 in flight", "acked_cpu_s",
               "dunlin3", ("dunlin3",), {"channels": 10000, "inflight": "256"}, 0.7,
               rival_where={"channels": 100, "inflight": "256"}),
    *fanout("W1", FANOUT, BUN, {1: 0.95, 16: 1, 64: 2}),
    *fanout("W1c", "Deliveries per CPU-second, in 100 channels of 10 subscribers", BUN, {1: 0.9, 16: 0.9, 128: 0.9}),
    *fanout("W1w", WILDCARD, NATS, {16: 3}),
    *to_users(MEMORY, "dunlin3+2edges+key", 4),
    *fanout("W1t", FANOUT_TLS, BUN + CENTRIFUGO, {1: 1, 16: 1, 64: 1}),
    idle_tls(BUN + CENTRIFUGO, 1),
    Comparison("W9", "CPU-seconds to start, per GiB read from the data directory", ALWAYS, "one peer", "cpu_s_gib",
               "dunlin1 always", (), target=1.5, lower_is_better=True),
    mqtt_publishes(NATS_CLUSTER, 3),
    mqtt_fanout("one voter", "dunlin1", MOSQUITTO, 2),
    mqtt_idle("one topic", 1),
    mqtt_idle("a topic each", 10000),
    # A loss fails Dunlin's row, so a result here also means that nothing was lost.
    Comparison("W16", "Longest pause of an MQTT session in three kills of its peer, without a loss", BACKGROUND,
               "three voters", "longest_pause_ms", "dunlin3+key background", (), target=1000, lower_is_better=True,
               unit="ms"),
]

# The manual's run leaves these workloads out, so their targets are only printed.
ONLY_PRINTED = [
    *from_python("asyncio"),
    *from_python("threads"),
    Comparison("W17", "Time until a fleet of MQTT devices is online", ALWAYS, "100,000 devices", "seconds",
               "dunlin3+edges+key always", (), {"clients": 100000}, 60, lower_is_better=True, unit="s"),
    route_cost("direct, against WebSocket", "dunlin1", "direct", "dunlin1", "websocket", 1.1),
    *direct_at(1)[1:],
    *direct_at(2),
    *direct_at(4),
    route_cost("export, against no route", "dunlin3+key", "export", "dunlin3+key", "tree", 1.35),
    route_cost("import, against a publish", "dunlin3+key", "import", "dunlin3+key", "tree", 1),
]
OTHERS_ONLY_PRINTED = [
    route_cost("direct", "dunlin1", "direct", "mosquitto+forwarder", "export", None),
    route_cost("export", "dunlin3+key", "export", "mosquitto+forwarder", "export", None),
    route_cost("import", "dunlin3+key", "import", "mosquitto+forwarder", "import", None),
]

OTHERS = [
    *publishes(PER_CPU, "acked_cpu_s", "always", dict.fromkeys((1, 64, 256))),
    *(compared(sync, inflight) for compared in (with_three_leaders, in_tree) for sync in ("always", "")
      for inflight in (64, 256)),
    *to_users(ALWAYS, "dunlin3+2edges+key always", None),
    *fanout("W1", FANOUT, CENTRIFUGO, dict.fromkeys((1, 16, 64))),
    *fanout("W1t", FANOUT_TLS, CENTRIFUGO, dict.fromkeys((1, 16, 64))),
    *fanout("W1w", WILDCARD, NATS, dict.fromkeys((1, 64))),
    last_values("Time to give a new subscriber all last values", "all_ms"),
    last_values("CPU time to give a new subscriber all last values", "cpu_ms"),
    idle_tls(CENTRIFUGO, None),
    *handshakes("TLS handshakes a second", "conns_s"),
    *handshakes("TLS handshakes per CPU-second", "conns_cpu_s"),
    failover("Median", "gap_p50_ms"),
    failover("Longest", "gap_p99_ms"),
    mqtt_publishes(MOSQUITTO, None),
    mqtt_fanout("three voters", "dunlin3+key", MOSQUITTO, None),
    mqtt_fanout("three voters", "dunlin3+key", NATS_CLUSTER, None),
]


def row(work: str, metric: str, mode: str, load: str, rivals: tuple[str, ...] | None = None) -> Comparison:
    """Raises ValueError unless exactly one of the comparisons above matches."""
    (found,) = (c for c in TARGETS + OTHERS
                if (c.work, c.metric, c.mode, c.load) == (work, metric, mode, load) and rivals in (None, c.rivals))
    return found


# A user chooses by these rows, so they include Dunlin's weak spots. README.md has all the others.
IN_MANUAL = [
    row("W2d", "acked_s", ALWAYS, "64 in flight"),
    row("W2d", "p50_us", ALWAYS, "1 in flight"),
    row("W2d", "acked_cpu_s", ALWAYS, "64 in flight", ("jetstream3 always",)),
    row("W2d", "acked_cpu_s", f"{ALWAYS}, {TOGETHER}", "64 in flight"),
    row("W2d", "acked_cpu_s", BACKGROUND, "64 in flight"),
    row("W2", "acked_cpu_s", MEMORY, "64 in flight", ("jetstream3 ",)),
    row("W2", "acked_cpu_s", f"{MEMORY}, {TOGETHER}", "64 in flight"),
    row("W7", "deliv_cpu_s", ALWAYS, "not batched"),
    row("W7", "deliv_cpu_s", MEMORY, "not batched"),
    row("W1", "deliv_cpu_s", MEMORY, "16 in flight", CENTRIFUGO),
    row("W1c", "deliv_cpu_s", MEMORY, "16 in flight"),
    row("W3t", "rss_bytes_conn", MEMORY, "10,000 clients", CENTRIFUGO),
    row("W3t", "conns_cpu_s", MEMORY, "10,000 clients", BUN),
    row("W13", "acked_cpu_s", BACKGROUND, "64 in flight", NATS_CLUSTER),
    row("W13", "acked_cpu_s", BACKGROUND, "64 in flight", MOSQUITTO),
    row("W14", "deliv_cpu_s", MEMORY, "three voters", NATS_CLUSTER),
    row("W15", "rss_bytes_conn", MEMORY, "a topic each"),
]
