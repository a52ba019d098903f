"""Draws the manual's chart: one bar for each target that has a rival."""

from xml.sax.saxutils import escape

from comparison import Result
from tables import system_name
from targets import MEMORY

WIDTH, LEFT, BAR_MAX, LINE = 760, 130, 470, 22
BAR_COLOUR, RIVAL_COLOUR = "#3b7ea1", "#c2410c"
ADVANTAGE_MAX = 5.0  # a longer bar is cut off, since it would make all others unreadable


def heading(result: Result) -> str:
    c = result.comparison
    inverse = ", inverted" if c.lower_is_better else ""
    storage, _, primaries = c.mode.replace("`", "").partition(", ")
    mode = "history in memory" if storage == MEMORY else f"store.sync: {storage}"
    if primaries:
        mode += f", primaries {primaries}"
    return f"{c.title}{inverse} ({mode})"


def draw(results: list[Result], commit: str) -> str:
    """A longer bar is always better, so the ratios of latency and memory are inverted."""
    bars = [(r, r.comparison.advantage(r.ratio)) for r in results if r.rival and not r.comparison.rival_where]
    scale = BAR_MAX / min(ADVANTAGE_MAX, max(1.0, *(advantage for _, advantage in bars)))
    parts = []
    y, previous = 4, ""
    for result, advantage in bars:
        if heading(result) != previous:
            previous = heading(result)
            y += LINE + 8
            parts.append(f'<text x="12" y="{y - 9}" font-weight="bold">{escape(previous)}</text>')
        rival = escape(system_name(result.rival).split(",")[0].removesuffix(" with Redis"))
        length = min(advantage, ADVANTAGE_MAX)
        parts.append(
            f'<text x="{LEFT - 8}" y="{y + 13}" text-anchor="end">{escape(result.comparison.load)}</text>'
            f'<rect x="{LEFT}" y="{y}" width="{length * scale:.0f}" height="17" fill="{BAR_COLOUR}"/>'
            f'<path d="M{LEFT + scale:.0f} {y - 2}v{LINE}" stroke="{RIVAL_COLOUR}" stroke-width="2"/>'
            f'<text x="{LEFT + max(length, 1) * scale + 8:.0f}" y="{y + 13}">{advantage:.2f} &#215; {rival}</text>'
        )
        y += LINE
    parts.append(
        f'<text x="{LEFT + scale:.0f}" y="{y + 14}" text-anchor="middle" fill="{RIVAL_COLOUR}">the rival = 1</text>'
        f'<text x="12" y="{y + LINE + 16}">Longer is better, and bars end at {ADVANTAGE_MAX:g}. '
        f'Dunlin at commit {escape(commit)}.</text>'
    )
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{y + 2 * LINE + 6}" '
        'font-family="sans-serif" font-size="13" fill="#1f2937">\n'
        '<rect width="100%" height="100%" fill="#fff"/>\n' + "\n".join(parts) + "\n</svg>\n"
    )
