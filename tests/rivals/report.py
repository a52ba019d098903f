"""Prints the medians of the runs in a directory, and writes the tables and the chart. scripts/rivals calls it."""

import argparse
import sys
import textwrap
from pathlib import Path

from chart import draw
from comparison import Comparison, Result, compare
from previous import previous_table
from runs import Run, read_runs, read_setup, with_build
from summary import summary
from tables import comparison_table, outage_rows, outage_table, session_table
from targets import IN_MANUAL, ONLY_PRINTED, OTHERS, OTHERS_ONLY_PRINTED, TARGETS

README = Path(__file__).resolve().with_name("README.md")
MANUAL = README.parents[2] / "docs/reference"
PAGE = "measurements.md"
BEGIN = "<!-- scripts/rivals writes from here -->\n"
END = "<!-- to here -->\n"


def around_marks(page: Path) -> tuple[str, str]:
    """The page up to the marked part, and after it. Both include their mark."""
    before, _, rest = (page.read_text() if page.is_file() else "").partition(BEGIN)
    if END not in rest:
        sys.exit(f"scripts/rivals: {page} needs the line {BEGIN.strip()}, and later {END.strip()}")
    return before + BEGIN, rest[rest.index(END):]


def check_marks(docs: Path) -> None:
    around_marks(docs / PAGE)
    if docs.resolve() == MANUAL:
        around_marks(README)


def write_between_marks(page: Path, parts: list[str]) -> None:
    before, after = around_marks(page)
    page.write_text(before + "\n" + "\n\n".join(parts) + "\n\n" + after)
    print(f"Wrote {page}")


def measured(comparisons: list[Comparison], runs: list[Run]) -> list[Result]:
    return [result for comparison in comparisons if (result := compare(comparison, runs))]


def provenance(setup: dict[str, str], runs: int) -> str:
    text = (
        "`scripts/rivals` measured commit {commit} beside NATS {nats}, Centrifugo {centrifugo}, Redis {redis}{others} "
        "and Bun {bun}, on {cores} cores ({processor}) and {file_system}. "
    ).format(**setup, others=f", Mosquitto {setup['mosquitto']}" if "mosquitto" in setup else "")
    text += "There was only one run. " if runs == 1 else f"Each row shows the median ratio of {runs} runs. "
    text += ("Dunlin's settings are its `store.sync`, or \"memory\" if it had no data directory. Its packages set "
             "`always`. Its primaries were spread, as by default, unless the row says `together`.")
    if setup["quick_look"]:
        text += f" **This was only a quick look,** with `{setup['quick_look']}`."
    return text


def paragraph(text: str) -> str:
    return textwrap.fill(text, 120, break_on_hyphens=False, break_long_words=False)


def manual_parts(results: list[Result], outages: str, sessions: str) -> list[str]:
    chosen = [result for comparison in IN_MANUAL for result in results if result.comparison == comparison]
    return [
        comparison_table(chosen, targets=False),
        "![Dunlin relative to the best setup of each rival](rivals.svg)",
        paragraph("The next table shows what clients see when a server is killed. For each kill, the pause is the "
                  "longest time that any client went without a message. The numbers of clients disconnected and "
                  "told of a gap are medians over all kills."),
        outages,
        "In the next table, the server of an MQTT subscriber with QoS 1 is killed. MQTT allows repeated messages.",
        sessions,
    ]


def readme_parts(targets: list[Result], others: list[Result]) -> list[str]:
    return [
        comparison_table(targets, in_manual=IN_MANUAL),
        "The project has set no target for the following comparisons:",
        comparison_table([result for result in others if result.comparison not in IN_MANUAL]),
    ]


def write_manual(docs: Path, setup: dict[str, str], runs: list[Run]) -> None:
    targets, others, outages = measured(TARGETS, runs), measured(OTHERS, runs), outage_rows(runs)
    complete = [result.comparison for result in targets + others]
    lacking = {comparison.work for comparison in TARGETS + OTHERS if comparison not in complete}
    if not outages or any("error" in row for row in outages):
        lacking.add("W8")
    if lacking:
        sys.exit(f"scripts/rivals: wrote nothing, because rows of {', '.join(sorted(lacking))} failed or are missing")
    check_marks(docs)
    source = paragraph(provenance(setup, len(runs)))
    chosen = manual_parts(targets + others, outage_table(runs), session_table(runs))
    rest = readme_parts(targets, others)
    print()
    if docs.resolve() == MANUAL:
        write_between_marks(docs / PAGE, [source, *chosen])
        write_between_marks(README, [source, *rest])
    else:  # A page elsewhere gets every table, and the repository stays as it is.
        write_between_marks(docs / PAGE, [source, *chosen, *rest])
    (docs / "rivals.svg").write_text(draw(targets, setup["commit"]))
    print(f"Wrote {docs / 'rivals.svg'}")


def print_report(setup: dict[str, str], runs: list[Run]) -> None:
    print(f"\n== Commit {setup['commit']}")
    if len(runs) > 1:  # a single run has just printed these rows
        print(f"\nMedians of {len(runs)} runs\n{summary(runs)}")
    groups = (TARGETS + ONLY_PRINTED, OTHERS + OTHERS_ONLY_PRINTED)
    tables = [comparison_table(results) for group in groups if (results := measured(group, runs))]
    for part in filter(None, (*tables, outage_table(runs), session_table(runs), provenance(setup, len(runs)))):
        print(f"\n{part}")


def print_against_previous(setup: dict[str, str], runs: list[Run]) -> None:
    print("\n== Commit {commit} against {beside}, on {cores} cores ({processor}) and {file_system}\n".format(**setup))
    print(previous_table(runs, only_targets=setup["previous"] == "targets"))
    if setup["quick_look"]:
        print(f"\nThis was only a quick look, with `{setup['quick_look']}`.")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--docs", type=Path, help="the directory of the manual; without it, nothing is written")
    parser.add_argument("--check", action="store_true", help="only check that the pages have their marks")
    parser.add_argument("results", type=Path, nargs="?")
    args = parser.parse_args()
    if args.check:
        check_marks(args.docs)
        return 0
    runs = read_runs(args.results)
    if not any(runs):
        sys.exit(f"scripts/rivals: {args.results} has no results")
    if not (args.results / "setup").is_file():
        sys.exit(f"scripts/rivals: {args.results} lacks the file setup, which says what was measured")
    setup = read_setup(args.results)
    if setup.get("previous"):
        print_against_previous(setup, runs)
    else:
        if setup.get("beside"):
            print_report({**setup, "commit": setup["beside"]}, with_build(runs, "other"))
        print_report(setup, with_build(runs, None))
    if len({len(run) for run in runs}) > 1:
        counts = ", ".join(str(len(run)) for run in runs)
        print(f"\nThe runs have {counts} rows, and a ratio needs its rows in all. If the last run was interrupted, "
              "move its file away.", file=sys.stderr)
    failed = [row for run in runs for row in run if "error" in row]
    for row in failed:
        build = " of the other build" if "build" in row else ""
        print(f"FAILED: {row['work']}, {row['system']}{build}: {row['error']}", file=sys.stderr)
    is_the_manual = args.docs and args.docs.resolve() == MANUAL
    if setup.get("previous"):  # such a run has no rivals, so it cannot fill the pages
        return int(bool(failed))
    if is_the_manual and setup["quick_look"]:
        print("\nThe manual stays as it is, since this was a quick look.")
    elif args.docs:
        write_manual(args.docs, setup, with_build(runs, None))
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
