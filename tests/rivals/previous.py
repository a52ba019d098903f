"""Compares this build with the previous release: within each run, and then the run with the median ratio counts."""

from collections import defaultdict
from dataclasses import dataclass

from runs import Row, Run, figure
from summary import FIGURES, SETTINGS
from tables import markdown

HIGHER_IS_BETTER = ("deliv_", "acked_", "resumes_", "conns_")  # beginnings of the figures' names


@dataclass(frozen=True)
class Target:
    title: str
    metric: str
    where: Row


ALWAYS = {"work": "W2d", "system": "dunlin3+key always"}
USERS = "dunlin3+2edges+key always"
# These figures should be no worse than the release's. work_targets.go measures exactly these.
TARGETS = [
    *(Target(f"Publishes per CPU-second with `always`, {n} in flight", "acked_cpu_s", {**ALWAYS, "inflight": n})
      for n in ("64", "256")),
    *(Target(f"Publishes per CPU-second in memory, {n} in flight", "acked_cpu_s",
             {"work": "W2", "system": "dunlin3+key", "inflight": n}) for n in ("64", "256")),
    Target("Median latency of one publish with `always`, in µs", "p50_us", {**ALWAYS, "inflight": "1"}),
    Target("HTTP publishes per CPU-second with `always`, not batched", "deliv_cpu_s",
           {"work": "W7", "system": USERS, "batch": 1}),
    Target("HTTP publishes per CPU-second with `always`, 100 in a batch", "deliv_cpu_s",
           {"work": "W7", "system": f"{USERS}, parallel", "batch": 100}),
    *(Target(f"Deliveries per CPU-second in 100 channels of 10 subscribers, {n} in flight", "deliv_cpu_s",
             {"work": "W1c", "system": "dunlin1", "window": n}) for n in (1, 16)),
    Target("TLS handshakes per CPU-second", "conns_cpu_s", {"work": "W3t", "system": "dunlin1"}),
]


def no_worse_targets(runs: list[Run]) -> list[Target]:
    """Every figure of Dunlin that has no target of its own should be no worse than before."""
    targets = {}
    for row in (row for run in runs for row in run if row["system"].startswith("dunlin")):
        where = {key: row[key] for key in ("system", *SETTINGS) if key in row}
        load = " ".join(f"{key}={value}" for key, value in where.items() if key not in ("work", "system"))
        taken = [target.metric for target in TARGETS if target.where.items() <= row.items()]
        for metric in (metric for metric in FIGURES if row.get(metric) and metric not in taken):
            title = f"`{metric}` of {row['system']} {load}".strip()
            targets[row["work"], title] = Target(title, metric, where)
    return list(targets.values())


def target_cells(target: Target, runs: list[Run]) -> list[str]:
    higher = target.metric.startswith(HIGHER_IS_BETTER)
    title, goal = f"{target.title} ({target.where['work']})", "≥ 1" if higher else "≤ 1"
    figures = defaultdict(list)
    for run in runs:
        for build in (None, "other"):
            rows = [row for row in run if row.get("build") == build and target.where.items() <= row.items()]
            if not rows or "error" in rows[0] or not rows[0].get(target.metric):
                return [title, "", "", "", "", f"{goal}, not measured in every run"]
            figures[build].append(rows[0][target.metric])
    # The worst run comes first, so of two middle runs the worse one counts.
    pairs = sorted(((new / old, new, old) for new, old in zip(figures[None], figures["other"], strict=True)),
                   reverse=not higher)
    met = [ratio >= 1 if higher else ratio <= 1 for ratio, _, _ in pairs]
    middle = (len(pairs) - 1) // 2
    ratio, new, old = pairs[middle]
    verdict = f"{'met' if met[middle] else 'missed'} in {met.count(met[middle])} of {len(met)} runs"
    return [title, figure(new), figure(old), f"**{ratio:.2f}**", f"{min(pairs)[0]:.2f} to {max(pairs)[0]:.2f}",
            f"{goal}, {verdict}"]


def previous_table(runs: list[Run], only_targets: bool) -> str:
    works = {row["work"] for run in runs for row in run}
    targets = TARGETS if only_targets else [t for t in TARGETS if t.where["work"] in works] + no_worse_targets(runs)
    head = ["workload", "this build", "previous release", "this ÷ previous", "range of the runs", "target"]
    return markdown(head, [target_cells(target, runs) for target in targets])
