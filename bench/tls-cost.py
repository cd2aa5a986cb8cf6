#!/usr/bin/env python3
"""Measures what TLS costs: three nodes each of Chronik and of Apache Kafka, with TLS on all connections and without.

The four clusters run side by side and are measured in turn, after the JVMs are warm. Prints a table of medians."""
import argparse, contextlib, statistics, sys, tempfile

import clusters

WORK = [("128 synchronous", "--concurrency 128 --keyed"), ("async 1 KiB", "--async")]


def bench(a, cluster, arguments, seconds):
    """Runs chronik-bench and returns records per second and the p99 latency in ms."""
    report = clusters.Tools(a.bin, cluster).bench("--replication-factor", "3", "--duration", f"{seconds}s", "--warmup", "1s", *arguments.split())
    return report["result"]["recordsPerSecond"], report["latency"]["p99Ms"]


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--rounds", type=int, default=6, help="runs of each kind of work on each cluster")
    p.add_argument("--seconds", type=float, default=6, help="measured time of a run")
    p.add_argument("--warm", type=int, default=10, help="runs of 10 s with which each cluster of Kafka is warmed")
    p.add_argument("--bin", default="bin", help="folder of the binaries")
    p.add_argument("--base", type=int, default=22000, help="first port")
    a = p.parse_args()
    with tempfile.TemporaryDirectory(prefix="tls-cost-") as work, contextlib.ExitStack() as running:
        certs = clusters.create_certs(a.bin, work)
        all = [clusters.Chronik(work, a.base, a.bin), clusters.Chronik(work, a.base + 100, a.bin, certs),
               clusters.Kafka(work, a.base + 200), clusters.Kafka(work, a.base + 300, certs=certs)]
        for c in all:
            running.callback(c.stop)
            c.start()
        for c in all:
            c.wait()
        for c in all:
            for _ in range(a.warm if "Kafka" in c.name else 1):
                print(f"{c.name}: warming, {bench(a, c, WORK[0][1], 10)[0]:,.0f}/s", file=sys.stderr)
        print("| work | cluster | without TLS | with TLS | throughput kept |\n|---|---|---|---|---|")
        for title, arguments in WORK:
            runs = {c.name: [] for c in all}
            for i in range(a.rounds + 1):
                for c in all if i % 2 else reversed(all):
                    figures = bench(a, c, arguments, a.seconds)
                    if i:  # the first round warms this kind of work
                        runs[c.name].append(figures)
            for name in ("Chronik", "Kafka"):
                rate = {s: statistics.median(r for r, _ in runs[name + s]) for s in ("", "-TLS")}
                p99 = {s: statistics.median(l for _, l in runs[name + s]) for s in ("", "-TLS")}
                cells = [f"{rate[s]:,.0f}/s (p99 {p99[s]:.1f} ms)" for s in ("", "-TLS")]
                print(f"| {title} | {name} | {' | '.join(cells)} | {rate['-TLS'] / rate['']:.0%} |", flush=True)


if __name__ == "__main__":
    main()
