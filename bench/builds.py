#!/usr/bin/env python3
"""Compares this build with another one, in alternating pairs: bench/builds.py OLD/bin.

Every run gets three fresh nodes, so that what one run leaves to do does not slow down the next. The rows are those of side-by-side.py,
and two with a delay between the nodes. Both builds are measured with the chronik-bench of --bin. The exit code is 1 if a run fails."""
import argparse, importlib, json, os, re, signal, statistics, sys, tempfile

import clusters, distant, quiet

side_by_side = importlib.import_module("side-by-side")

ROUND_TRIP_MS = 20
DISTANT = [
    (f"async 1 KiB, {ROUND_TRIP_MS} ms between the nodes", "throughput", "--async"),
    (f"1 synchronous, {ROUND_TRIP_MS} ms between the nodes", "p50", "--concurrency 1"),
]
ROWS = [row for row in side_by_side.WORK if row[2] and row[0] not in (side_by_side.COLD, side_by_side.TLS)] + DISTANT


def new_cluster(a: argparse.Namespace, work: str, binaries: str, row: tuple[str, str, str]) -> clusters.Chronik:
    if row in DISTANT:
        return distant.Chronik(work, a.base, binaries, ROUND_TRIP_MS)
    return clusters.Chronik(work, a.base, binaries)


def run(a, binaries, row):
    """Returns the report of one run on a fresh cluster, why it must not be used, and the steal time."""
    name, _, arguments = row
    with tempfile.TemporaryDirectory(prefix="builds-") as work, new_cluster(a, work, binaries, row) as cluster:
        side_by_side.settle(a, cluster)
        if side_by_side.BACKLOG in arguments:
            clusters.Tools(a.bin, cluster).bench(*side_by_side.FILL.split(), "--replication-factor", "3")
        os.sync()
        before = quiet.Sample.now()
        if name == side_by_side.KILL or name in side_by_side.WRITERS:
            report, why = side_by_side.run(a, row, cluster.addresses, cluster, a.seconds)
        else:
            report, why = side_by_side.bench(a, cluster.addresses, arguments, a.seconds, "--keep-topic")
        return report, why or side_by_side.flaw(report), quiet.steal(before, quiet.Sample.now())


def measure(a, row):
    """Prints the lines of a row, and reports whether all its runs went well."""
    name, figure, arguments = row
    builds = [("new", a.bin), ("old", a.old)]
    reports, whys, steal = ({"new": [], "old": []} for _ in range(3))
    with tempfile.TemporaryDirectory() as folder:
        for i in range(a.rounds):
            builds.reverse()
            for build, binaries in builds:
                try:
                    report, why, stolen = run(a, binaries, row)
                    steal[build].append(stolen)
                except SystemExit as error:
                    report, why = None, str(error)
                if why:
                    whys[build].append(side_by_side.reason(why))
                    side_by_side.say(f"  {build}: {why}")
                    continue
                figures = {figure: side_by_side.value(report, figure)} | report.get("counts", {})
                side_by_side.say(f"  {build}: " + ", ".join(f"{title} {v:,.2f}" for title, v in figures.items()))
                reports[build].append(report)
                with open(f"{folder}/{build}-{i}.json", "w") as f:
                    json.dump(report, f)
        medians = {build: statistics.median([side_by_side.value(r, figure) for r in some] or [0]) for build, some in reports.items()}
        cells = [side_by_side.cell(reports[build], whys[build], figure, arguments) for build in reports]
        cells.append(side_by_side.ratio(a, folder, "new", "old", figure, medians))
    cells.append("; ".join(f"{max(some):.1%}" if some else "-" for some in steal.values()))
    lines = [[name + side_by_side.TITLES.get(figure, ""), *cells]]
    if name in side_by_side.WRITERS:
        lines += side_by_side.count_lines(name, reports.values())
    print("\n".join(map(side_by_side.line, lines)), flush=True)
    return not any(whys.values()) and not any(r["result"]["failed"] for some in reports.values() for r in some)


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("old", help="folder of the binaries to compare with")
    p.add_argument("--bin", default="bin", help="folder of the new binaries")
    p.add_argument("--only", default="", help="regular expression that selects rows")
    p.add_argument("--rounds", type=int, default=8, help="pairs of runs")
    p.add_argument("--seconds", type=int, default=2, help="length of a run")
    p.add_argument("--warmup", type=float, default=0.5, help="seconds of load before each run")
    p.add_argument("--base", type=int, default=22000, help="first port")
    p.set_defaults(replication_factor=3, ca=None)
    a = p.parse_args()
    if a.rounds < 1 or a.seconds < 1:
        p.error("--rounds and --seconds must be at least 1")
    rows = [row for row in ROWS if re.search(a.only, row[0])]
    if not rows:
        sys.exit(f"--only {a.only}: no row matches. The rows are:\n" + "\n".join(row[0] for row in ROWS))
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the nodes are stopped
    print("| work | new | old | new / old | most steal time: new; old |\n|---|---|---|---|---|", flush=True)
    results = [measure(a, row) for row in rows]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
