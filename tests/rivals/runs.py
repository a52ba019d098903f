"""Reads the results that scripts/rivals left in a directory."""

import json
from pathlib import Path
from typing import Any

Row = dict[str, Any]  # one measurement, as results.go wrote it
Run = list[Row]


def read_runs(directory: Path) -> list[Run]:
    """Without a last line that was cut short, as by a full disk."""
    files = sorted(directory.glob("run*.jsonl"))
    return [[json.loads(line) for line in file.read_text().split("\n")[:-1]] for file in files]


def with_build(runs: list[Run], build: str | None) -> list[Run]:
    """The rivals' rows, and Dunlin's of one build: "other" for that of --beside, else None."""
    return [[row for row in run if row.get("build") == build or not row["system"].startswith("dunlin")] for run in runs]


def read_setup(directory: Path) -> dict[str, str]:
    """The versions and the machine."""
    return dict(line.split("=", 1) for line in (directory / "setup").read_text().splitlines())


def figure(value: float) -> str:
    """Three significant digits: runs differ by more than a fourth one would show."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:g}"
