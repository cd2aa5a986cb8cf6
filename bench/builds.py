#!/usr/bin/env python3
"""Compares this build with another one, in alternating pairs: bench/builds.py OLD/bin.

Every run gets three fresh nodes, so that what one run leaves to do does not slow down the next. The rows are those of side-by-side.py."""
import argparse, importlib, json, os, statistics, sys, tempfile

import clusters

side_by_side = importlib.import_module("side-by-side")


def run(a, binaries, arguments):
    """Returns the report of one run on a fresh cluster."""
    os.sync()
    with tempfile.TemporaryDirectory(prefix="builds-") as work, clusters.Chronik(work, a.base, binaries) as cluster:
        side_by_side.settle(a, cluster)
        if side_by_side.BACKLOG in arguments:
            clusters.Tools(a.bin, cluster).bench(*side_by_side.FILL.split(), "--replication-factor", "3")
            os.sync()
        report, why = side_by_side.bench(a, cluster.addresses, arguments, a.seconds, "--keep-topic")
        if why := why or side_by_side.flaw(report):
            sys.exit(f"{binaries}: {why}")
        return report


def measure(a, name, figure, arguments):
    builds, reports = [("new", a.bin), ("old", a.old)], {"new": [], "old": []}
    with tempfile.TemporaryDirectory() as folder:
        for i in range(a.rounds):
            builds.reverse()
            for build, binaries in builds:
                reports[build].append(run(a, binaries, arguments))
                with open(f"{folder}/{build}-{i}.json", "w") as f:
                    json.dump(reports[build][-1], f)
        medians = {build: statistics.median(side_by_side.value(r, figure) for r in some) for build, some in reports.items()}
        cells = [side_by_side.cell(some, [], figure, arguments) for some in reports.values()]
        print("|", " | ".join([name, *cells, side_by_side.ratio(a, folder, "new", "old", figure, medians)]), "|", flush=True)


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("old", help="folder of the binaries to compare with")
    p.add_argument("--bin", default="bin", help="folder of the new binaries")
    p.add_argument("--only", default="", help="regular expression that selects rows")
    p.add_argument("--rounds", type=int, default=8, help="pairs of runs")
    p.add_argument("--seconds", type=int, default=2, help="length of a run")
    p.add_argument("--warmup", type=float, default=0.5, help="seconds of load before each run")
    p.add_argument("--base", type=int, default=22000, help="first port")
    p.set_defaults(replication_factor=3)
    a = p.parse_args()
    print("| work | new | old | new / old |\n|---|---|---|---|")
    for name, figure, arguments in side_by_side.chronik_bench_rows(a.only):
        if name != side_by_side.COLD:
            measure(a, name, figure, arguments)


if __name__ == "__main__":
    main()
