"""The tables of results, in Markdown."""

import re
import statistics
from collections import defaultdict
from collections.abc import Container

from comparison import Comparison, Result
from runs import Row, Run, figure

# The systems' names in the rows, and what the manual calls them. The first match counts.
NAMES = [
    (r"jetstream3 (always, |background, )?", "JetStream, "),
    (r"centrifugo\d\+redis aof", "Centrifugo with Redis and its append-only file"),
    (r"centrifugo\d\+redis sentinel", "Centrifugo with Redis, a replica and Sentinel"),
    (r"centrifugo\d\+redis", "Centrifugo with Redis"),
    (r"centrifugo1 ", "Centrifugo, "),
    (r"centrifugo1", "Centrifugo"),
    (r"nats1", "core NATS"),
    (r"nats3", "NATS, three servers"),
    (r"mosquitto\+forwarder", "Mosquitto with a forwarder"),
    (r"mosquitto", "Mosquitto"),
    (r"bun ", "Bun, "),
    (r"bun", "Bun"),
    (r"dunlin\S+ always", "Dunlin, `always`"),
    (r"dunlin\S+ background", "Dunlin, `background`"),
    (r"dunlin\S+", "Dunlin, memory"),
]

# The short names of the rivals' setups, and how the manual spells them out.
SETUPS = {
    ", concurrent": " with `client.concurrency: 64`",
    ", parallel": " and the batch option `parallel`",
    ", buffer pool": " with `use_write_buffer_pool`",
    ", nats.go": ", nats.go as its client",
}


def system_name(system: str) -> str:
    for pattern, name in NAMES:
        if found := re.match(pattern, system):
            return name + system[found.end():]
    return system


def rival_with_setup(system: str) -> str:
    name = system_name(system)
    for short, spelled_out in SETUPS.items():
        name = name.replace(short, spelled_out)
    return name


def markdown(head: list[str], rows: list[list[str]]) -> str:
    lines = ["| " + " | ".join(cells) + " |" for cells in (head, *rows)]
    lines.insert(1, "|---" * len(head) + "|")
    return re.sub(r"\|  (?=\|)", "| ", "\n".join(lines))


def result_cells(result: Result) -> list[str]:
    c = result.comparison
    cells = [f"{figure(result.ours)} {c.unit}".strip(), "", "", ""]
    if result.theirs is not None:
        channels = (c.rival_where or {}).get("channels")
        rival = f"Dunlin, {channels} channels" if channels else rival_with_setup(result.rival)
        cells[1:] = [f"{figure(result.theirs)} {c.unit}".strip(), rival, f"**{result.ratio:.2f}**"]
    return cells


def target_cell(result: Result) -> str:
    c = result.comparison
    return f"{'≤' if c.lower_is_better else '≥'} {c.target:,g}, {'met' if result.meets_target else 'missed'}"


def comparison_table(results: list[Result], targets: bool = True, in_manual: Container[Comparison] = ()) -> str:
    """The rows of `in_manual` show only their target, so that each figure has one place."""
    head = ["workload", "Dunlin's settings", "load", "Dunlin's result", "rival's result",
            "rival, in its best setup", "Dunlin ÷ rival"]
    targets = targets and all(result.comparison.target is not None for result in results)
    if targets:
        head.append("target")
    rows = []
    for result in results:
        c = result.comparison
        cells = ["in the manual", "", "", ""] if c in in_manual else result_cells(result)
        if targets:
            cells.append(target_cell(result))
        rows.append([f"{c.title} ({c.work})", c.mode, c.load, *cells])
    return markdown(head, rows)


def outage_rows(runs: list[Run]) -> list[Row]:
    return [row for run in runs for row in run if row["work"] == "W8"]


def outage_table(runs: list[Run]) -> str:
    cases: dict[tuple[str, str], list[Row]] = defaultdict(list)
    for row in outage_rows(runs):
        if "pause_ms" in row:
            cases[row["system"], row["kills"]].append(row)
    table = []
    for (system, kills), rows in cases.items():
        medians = [statistics.median(row[key] for row in rows) for key in ("pause_ms", "disconnected", "unrecovered")]
        longest = max(row["longest_pause_ms"] for row in rows)
        sums = [f"{sum(row[key] for row in rows):,}" for key in ("rounds", "lost_in_all", "repeated_in_all")]
        table.append([system_name(system), kills, *map(figure, (medians[0], longest, *medians[1:])), *sums])
    head = ["system, with 100 clients (W8)", "process that gets `kill -9`", "median pause in delivery, ms",
            "longest pause, ms", "clients disconnected", "clients told of a gap", "number of kills",
            "deliveries lost in all kills", "deliveries repeated in all kills"]
    return markdown(head, table) if table else ""


def session_table(runs: list[Run]) -> str:
    systems: dict[str, list[Row]] = defaultdict(list)
    for row in (row for run in runs for row in run if row["work"] == "W16" and "rounds" in row):
        systems[row["system"]].append(row)
    table = [[system_name(system), figure(max(row["longest_pause_ms"] for row in rows)),
              *(f"{sum(row[key] for row in rows):,}" for key in ("rounds", "lost", "repeated", "out_of_order"))]
             for system, rows in systems.items()]
    head = ["system, with a persistent MQTT subscriber (W16)", "longest pause, ms", "number of kills",
            "messages lost in all kills", "repeated", "out of order"]
    return markdown(head, table) if table else ""
