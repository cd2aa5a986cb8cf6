#!/usr/bin/env python3
"""Measures how long it takes to compact a topic, in one node of Chronik and one of Apache Kafka, one after the other.

10 million records of 1 KiB with a million keys are written to one partition. Then the topic becomes a compacted one. Meanwhile a producer writes
to another topic. Prints a table: time to clean, memory of the process before and at most, and the p99 latency of the producer before and meanwhile."""
import argparse, glob, os, sys, tempfile, threading, time

import clusters

SEGMENT = 100 << 20


def size(folder):
    """Returns the bytes of the topic's segments."""
    total = 0
    for path, _, files in os.walk(folder):
        for f in files:
            if f.endswith(".log"):
                try:
                    total += os.path.getsize(os.path.join(path, f))
                except FileNotFoundError:  # replaced in the meantime
                    pass
    return total


def resident(cluster):
    with open(f"/proc/{cluster.processes[1].pid}/status") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("VmRSS")) / 1024


def seconds(tools, cluster, records=1_000_000, keys=100_000, segment=32 << 20):
    """Returns how long a running cluster takes to compact one partition with one replica. Its cleaner looks for work every 100 ms meanwhile."""

    def folders():
        return {os.path.dirname(path) for path in glob.glob(os.path.join(glob.escape(cluster.work), cluster.segments), recursive=True)}

    topic, others = f"compaction-{os.urandom(4).hex()}", folders()
    tools.ctl("config", "set", "cluster", "log.cleaner.backoff.ms=100", "--yes")
    tools.ctl("topic", "create", topic, "-p", "1", "-r", "1", "-c", f"segment.bytes={segment}")
    try:
        tools.bench("--topic", topic, "--async", "--keyed", "--keys", str(keys), "--messages", str(records), "--duration", "2m")
        os.sync()
        new, goal = folders() - others, keys * 1100 + 3 * segment  # the newest record of each key, and what is not cleaned yet
        if sum(map(size, new)) < 2 * goal:
            sys.exit(f"{cluster.name}: cannot find the segments of {topic}")
        tools.ctl("config", "set", f"topic/{topic}", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "--yes")
        begin = time.monotonic()
        while sum(map(size, new)) > goal:
            if time.monotonic() - begin > 60:
                sys.exit(f"{cluster.name}: not compacted after a minute")
            time.sleep(0.05)
        return time.monotonic() - begin
    finally:
        tools.ctl("topic", "delete", topic, "--now", "--yes")
        tools.ctl("config", "unset", "cluster", "log.cleaner.backoff.ms", "--yes")


def measure(a, cluster):
    tools = clusters.Tools(a.bin, cluster)
    bench, ctl = tools.bench, tools.ctl

    def p99(seconds):
        return bench("--topic", "other", "--rate", "1000", "--duration", f"{seconds}s")["latency"]["p99Ms"]

    ctl("topic", "create", "other", "-p", "1", "-r", "1")
    ctl("topic", "create", "keyed", "-p", "1", "-r", "1", "-c", f"segment.bytes={SEGMENT}")
    p99(20)  # warms the JVM
    loaded = bench("--topic", "keyed", "--async", "--keyed", "--keys", str(a.keys), "--messages", str(a.records), "--duration", "30m")
    print(f"{cluster.name}: loaded, {loaded['result']['recordsPerSecond']:,.0f}/s", file=sys.stderr)
    os.sync()
    before, most, latency = resident(cluster), 0, p99(20)
    goal = a.keys * 1100 + 3 * SEGMENT  # the newest record of each key, and what is not cleaned yet
    result = {}
    meanwhile = threading.Thread(target=lambda: result.update(p99=p99(a.watch)))
    folder = os.path.join(cluster.work, "data1")
    full = size(folder)
    ctl("config", "set", "topic/keyed", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "--yes")
    begin = time.monotonic()
    meanwhile.start()
    while size(folder) > goal:
        most = max(most, resident(cluster))
        if time.monotonic() - begin > 900:
            sys.exit(f"{cluster.name}: still {size(folder) >> 20} MiB after 15 minutes")
        time.sleep(0.2)
    took = time.monotonic() - begin
    meanwhile.join()
    print(f"| {cluster.name} | {full / 2**30:.1f} to {size(folder) / 2**30:.1f} GiB in {took:.0f} s | {before:.0f} and {most:.0f} MiB | {latency:.1f} and {result['p99']:.1f} ms |", flush=True)


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--records", type=int, default=10_000_000)
    p.add_argument("--keys", type=int, default=1_000_000)
    p.add_argument("--watch", type=int, default=40, help="seconds for which the latency is measured while the topic is cleaned")
    p.add_argument("--bin", default="bin", help="folder of the binaries")
    p.add_argument("--base", type=int, default=22000, help="first port")
    a = p.parse_args()
    print("| | cleaned | memory before and at most | p99 before and meanwhile |\n|---|---|---|---|")
    with tempfile.TemporaryDirectory(prefix="compaction-") as work:
        for c in (clusters.Chronik(work, a.base, a.bin, nodes=(1,)), clusters.Kafka(work, a.base + 200, nodes=(1,))):
            with c:
                measure(a, c)


if __name__ == "__main__":
    main()
