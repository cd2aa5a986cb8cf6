#!/usr/bin/env python3
"""Measures consumer groups and queues on three nodes of Chronik and of Apache Kafka, in turn, and prints a table with medians.

It needs Linux, Java 17 and 8 GB of disk. KAFKA_HOME is an unpacked release of Kafka; without it, Maven loads one. The table and the reports of all runs
are written to --results as they come. bench/README.md describes the method."""
import argparse
import contextlib
import dataclasses
import json
import os
import re
import shlex
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import clusters

Report = dict[str, Any]  # of chronik-bench

BACKLOG, WIDE = "groups-backlog", "groups-wide"  # topics that are created once for all runs
KAFKA_SETTINGS = ["log.segment.delete.delay.ms=1000"]  # as in side-by-side.py
IDLE_CORES = 0.6  # the clusters together use less when they have nothing to do
IDLE_SECONDS = 3  # the longest wait for that after a run
STOP_SECONDS = 10  # kept free at the end of --minutes
BEGIN = time.monotonic()


class Failure(Exception):
    """A run has no usable result."""


@dataclasses.dataclass(frozen=True)
class Figure:
    """A line of the table."""

    title: str
    form: str
    of: Callable[[Report], float]
    combine: Callable[[list[float]], float] = statistics.median


@dataclasses.dataclass(frozen=True)
class Row:
    """A kind of run."""

    name: str
    arguments: str  # of chronik-bench
    figures: list[Figure]
    weight: int  # its share of the time, in seconds of three rounds on two cores
    prepare: str = ""  # arguments of a run that creates its topic
    kills: bool = False


def rows(a: argparse.Namespace) -> list[Row]:
    """Returns all rows. A node that was killed is cold, and many partitions keep a cluster busy, so those rows come last."""
    memory = Figure("↳ memory of a node afterwards", "{:,.0f} MiB", lambda r: r["memoryMiB"])
    found = []
    for n, consumers in (1, "1 consumer"), (32, "32 consumers"):
        rate = Figure(f"queue, {consumers}: records acknowledged", "{:,.0f}/s", lambda r: r["result"]["recordsPerSecond"])
        found.append(Row(f"throughput-{n}", f"--mode consume --group-protocol share --consumers {n} --topic {BACKLOG} --messages {a.backlog} --duration 60s", [rate], 60))
    for n, consumers in (1, "1 consumer"), (32, "32 consumers"):
        figures = [Figure(f"queue at {a.rate:,}/s, {consumers}: p99 from produce to delivery", "{:,.1f} ms", lambda r: r["latency"]["p99Ms"]),
                   Figure("↳ p50", "{:,.1f} ms", lambda r: r["latency"]["p50Ms"]),
                   Figure("↳ p99 until the producer has its acknowledgement", "{:,.1f} ms", lambda r: r["acknowledge"]["p99Ms"])]
        found.append(Row(f"latency-{n}", f"--mode queue --consumers {n} --rate {a.rate} --warmup 2s --duration {a.seconds}s", figures + [memory] * (n > 1), 80))
    pause = [Figure("kill -9 of the coordinator: longest time without a commit or heartbeat", "{:,.0f} ms", lambda r: r["rebalance"]["pause"]["pauseMs"]),
             Figure("↳ members whose partitions changed, in all runs", "{:.0f}", lambda r: r["rebalance"]["pause"]["changed"], sum)]
    found.append(Row("kill", "--mode rebalance --consumers 12 --partitions 12 --duration 60s", pause, 180, kills=True))
    stable = Figure(f"{a.members:,} members with {a.partitions:,} partitions: time until stable", "{:,.0f} ms", lambda r: r["rebalance"]["stableMs"])
    create = f"--mode rebalance --topic {WIDE} --create-topic --partitions {a.partitions} --replication-factor 1"
    found.append(Row("rebalance", f"--mode rebalance --topic {WIDE} --consumers {a.members} --duration 90s", [stable, memory], 140, prepare=create))
    return found


def say(text: str) -> None:
    print(f"{time.monotonic() - BEGIN:4.0f} s  {text}", file=sys.stderr, flush=True)


def time_left(a: argparse.Namespace) -> float:
    return float(BEGIN + a.minutes * 60 - STOP_SECONDS - time.monotonic())


def bench(a: argparse.Namespace, cluster: clusters.Cluster, arguments: str, *more: str) -> Report:
    """Runs chronik-bench and returns its report. It raises Failure if anything was lost, repeated or too slow to count."""
    command = clusters.Tools(a.bin, cluster).bench_command("--replication-factor", "3", "--timeout", "120s", *arguments.split(), *more)
    try:
        out = subprocess.run(command, capture_output=True, text=True, timeout=max(0, min(180, time_left(a))), check=False)
    except subprocess.TimeoutExpired:
        raise Failure("out of time") from None
    if not out.stdout:
        raise Failure((out.stderr.strip() or f"exit code {out.returncode}").splitlines()[0])
    report: Report = json.loads(out.stdout)
    if out.returncode:
        bad = [v["text"] for v in report["verdicts"] if v["bad"] and v["name"] not in ("client", "steady")]
        raise Failure("; ".join(bad) or report["result"].get("errors") or f"exit code {out.returncode}")
    return report


def await_service(a: argparse.Namespace, cluster: clusters.Cluster) -> None:
    """Starts the nodes that have ended, and waits until all are in service and have all replicas in sync."""
    try:
        cluster.revive()
    except SystemExit as e:
        raise Failure(str(e).splitlines()[0]) from None
    deadline = time.monotonic() + min(60, time_left(a))
    while time.monotonic() < deadline:
        with contextlib.suppress(Failure):
            bench(a, cluster, "--messages 1 --partitions 1")
            if subprocess.run(clusters.Tools(a.bin, cluster).ctl_command("status"), capture_output=True, check=False).returncode == 0:
                return
        time.sleep(1)
    raise Failure("not all nodes are in service")


def await_idle(own: list[clusters.Cluster]) -> None:
    """Waits until the clusters have finished what a run left to do, or it would slow down the next one."""
    os.sync()
    with contextlib.suppress(OSError):  # a node has ended
        for _ in range(2 * IDLE_SECONDS):
            before = sum(c.cpu() for c in own)
            time.sleep(0.5)
            if sum(c.cpu() for c in own) - before < IDLE_CORES / 2:
                return


def warm(a: argparse.Namespace, cluster: clusters.Cluster) -> None:
    """Writes the backlog, and runs both kinds of queue load until --warm is over, at least once."""
    await_service(a, cluster)
    deadline = time.monotonic() + (a.warm if isinstance(cluster, clusters.Kafka) else a.warm / 3)  # Chronik compiles nothing at run time
    bench(a, cluster, f"--topic {BACKLOG} --create-topic --messages {a.backlog} --async --keyed --batch-bytes 64KiB --duration 120s")
    while a.warm:
        report = bench(a, cluster, f"--mode consume --group-protocol share --topic {BACKLOG} --messages {a.backlog} --duration 60s")
        say(f"{cluster.name}: warming, {report['result']['recordsPerSecond']:,.0f}/s")
        seconds = max(1, min(15, deadline - time.monotonic()))
        report = bench(a, cluster, f"--mode queue --rate {a.rate} --warmup 0s --duration {seconds:.0f}s")
        say(f"{cluster.name}: warming, p50 {report['latency']['p50Ms']:,.1f} ms")
        if time.monotonic() > deadline - 5:
            return


def run(a: argparse.Namespace, row: Row, cluster: clusters.Cluster) -> Report:
    """Makes one run of a row."""
    if any(p.poll() is not None for p in cluster.processes.values()):
        await_service(a, cluster)
    fault = ("--fault", f"kill -9 $(cat {shlex.quote(cluster.work)}/node$CHRONIK_BENCH_NODE.pid)") if row.kills else ()
    report = bench(a, cluster, row.arguments, *fault)
    if report["load"].get("ratePerSecond", 0) * 0.8 > report["result"]["recordsPerSecond"]:
        raise Failure(f"the rate was not sustained: {report['result']['recordsPerSecond']:,.0f}/s")
    if not row.kills:
        report["memoryMiB"] = max(cluster.proc("status", "VmRSS")) / 1024
    return report


@dataclasses.dataclass
class Runs:
    """The runs of a row on one cluster."""

    reports: list[Report] = dataclasses.field(default_factory=list)
    failures: list[str] = dataclasses.field(default_factory=list)

    def value(self, figure: Figure) -> float:
        return figure.combine([figure.of(r) for r in self.reports]) if self.reports else 0

    def cell(self, figure: Figure, rounds: int) -> str:
        text = figure.form.format(self.value(figure)) if self.reports else "-"
        if figure.title.startswith("↳"):
            return text
        if len(self.reports) > 1:
            values = [figure.of(r) for r in self.reports]
            text += f" ({figure.form.format(min(values))} to {figure.form.format(max(values))})"
        if len(self.reports) < rounds:
            text += f" **{len(self.reports)} of {rounds} runs**: {self.failures[-1] if self.failures else 'out of time'}"
        return text


@contextlib.contextmanager
def surviving(what: str, failures: list[str]) -> Iterator[None]:
    """Notes the failure of a block instead of ending the script."""
    try:
        yield
    except (Failure, OSError, StopIteration) as e:  # the last two: /proc of a node that has ended
        failures.append(str(e) or "a node has ended")
        say(f"{what} FAILED: {failures[-1]}")


def measure(a: argparse.Namespace, row: Row, own: list[clusters.Cluster], seconds: float) -> list[Runs]:
    """Measures a row on all clusters in turn. It begins no further round that would end after the given time."""
    deadline, results = time.monotonic() + seconds, [Runs() for _ in own]
    for cluster, runs in zip(own, results, strict=True):
        with surviving(f"{row.name}: preparing {cluster.name}", runs.failures):
            if row.prepare:
                say(f"{row.name}: preparing {cluster.name}")
                await_service(a, cluster)
                bench(a, cluster, row.prepare, "--duration", "60s")
                await_idle(own)
    for i in range(1, a.rounds + 1):
        begin = time.monotonic()
        for cluster, runs in list(zip(own, results, strict=True))[::1 if i % 2 else -1]:
            with surviving(f"{row.name} {i}: {cluster.name}", runs.failures):
                runs.reports.append(report := run(a, row, cluster))
                say(f"{row.name} {i}: {cluster.name} " + ", ".join(f.form.format(f.of(report)) for f in row.figures))
                with open(os.path.join(a.results, row.name, f"{cluster.name}-{i}.json"), "w") as out:
                    json.dump(report, out)
            if row.kills and (i < a.rounds or row.name != a.last):
                with surviving(f"{row.name} {i}: restarting {cluster.name}", runs.failures):
                    await_service(a, cluster)
            await_idle(own)
        if 2 * time.monotonic() - begin > deadline:
            break
    return results


def lines(row: Row, results: list[Runs], rounds: int) -> Iterator[str]:
    for figure in row.figures:
        first, *others = (runs.value(figure) for runs in results)
        ratios = [f"{first / v:.2f}" if first and v else "-" for v in others]
        yield "| " + " | ".join([figure.title, *(runs.cell(figure, rounds) for runs in results), *ratios]) + " |"


def summary(a: argparse.Namespace, reports: list[Report], load: float) -> list[str]:
    """Returns the lines below the table."""
    if not reports:
        return []
    e = reports[0]["environment"]
    servers = ", ".join(sorted({r["environment"]["server"] for r in reports}))
    read, again = sum(r["integrity"]["read"] for r in reports), sum(r.get("group", {}).get("redelivered", 0) for r in reports)
    damage = ", ".join(f"{k} {sum(r['integrity'][k] for r in reports):,}" for k in ("lost", "duplicated", "corrupt"))
    return ["", f"`{shlex.join(['bench/groups.py', *sys.argv[1:]])}`. {servers}.",
            f"{e['cpu']}, {e['cores']} cores, {e['memoryBytes'] / 2**30:.1f} GiB, Linux {e['kernel']}, load average {load:.1f} before the start.",
            f"Medians of {a.rounds} runs, with the lowest and the highest. In the runs that count, {read:,} records were delivered: {damage}, redelivered {again:,}."]


def compare(a: argparse.Namespace, todo: list[Row], own: list[clusters.Cluster], load: float) -> bool:
    """Measures the rows and prints the table. It returns whether all runs were made."""
    failures: list[str] = []
    for cluster in own:
        with surviving(f"warming {cluster.name}", failures):
            warm(a, cluster)
    await_idle(own)
    names = [c.name for c in own]
    table = ["| " + " | ".join(["work", *names, *(f"{names[0]} / {n}" for n in names[1:])]) + " |", "|---" * 2 * len(names) + "|"]
    reports: list[Report] = []
    for i, row in enumerate(todo):
        os.makedirs(os.path.join(a.results, row.name), exist_ok=True)
        later = sum(r.weight for r in todo[i + 1:])
        results = measure(a, row, own, max(time_left(a) - later * a.rounds / 3, time_left(a) * row.weight / (row.weight + later)))
        table += lines(row, results, a.rounds)
        reports += [r for runs in results for r in runs.reports]
        text = "\n".join(table + summary(a, reports, load) + [f"**Warming failed**: {f}" for f in failures]) + "\n"
        with open(os.path.join(a.results, "table.md"), "w") as out:
            out.write(text)
    print(text, end="")
    return not failures and len(reports) == len(todo) * len(own) * a.rounds


def parse() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--only", default="", metavar="REGEXP", help="measure only these rows: throughput-1, throughput-32, latency-1, latency-32, kill, rebalance")
    p.add_argument("--rounds", type=int, default=3, help="runs of each row on each cluster")
    p.add_argument("--minutes", type=float, default=14, help="time for everything; rounds that do not fit are left out, and the table says so")
    p.add_argument("--warm", type=int, default=60, help="seconds of queue load on Kafka before the first row; Chronik gets a third")
    p.add_argument("--seconds", type=int, default=6, help="measured time of a run at a fixed rate")
    p.add_argument("--rate", type=int, default=500, help="that rate, in records per second")
    p.add_argument("--backlog", type=int, default=200_000, help="records that a run for the throughput reads")
    p.add_argument("--members", type=int, default=500, help="of the row rebalance")
    p.add_argument("--partitions", type=int, default=5000, help="of the row rebalance")
    p.add_argument("--without-kafka", action="store_true", help="measure only Chronik")
    p.add_argument("--kafka-setting", action="append", default=[], metavar="KEY=VALUE", help="such as log.flush.interval.messages=1, which makes Kafka sync every batch")
    p.add_argument("--results", default="dist/groups", metavar="DIR", help="where the table and the reports of all runs are kept")
    p.add_argument("--bin", default="bin", help="folder of the binaries")
    p.add_argument("--work", help="folder for the data of both clusters (default: the system's temporary folder)")
    p.add_argument("--base", type=int, default=23200, help="ports: +1 to +23 for Chronik, +101 to +113 for Kafka")
    a = p.parse_args()
    if min(a.rounds, a.minutes, a.seconds, a.rate, a.backlog, a.members, a.partitions) <= 0 or a.warm < 0:
        p.error("numbers must be above 0")
    return a


def main() -> None:
    a = parse()
    todo = [row for row in rows(a) if re.search(a.only, row.name)]
    if not todo:
        sys.exit(f"--only {a.only}: no row matches")
    a.last = todo[-1].name
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory(prefix="groups-", dir=a.work) as work:
        own: list[clusters.Cluster] = [clusters.Chronik(work, a.base, a.bin)]
        if not a.without_kafka:
            own.append(clusters.Kafka(work, a.base + 100, KAFKA_SETTINGS + a.kafka_setting))
        try:
            say("starting three nodes each of " + " and ".join(c.name for c in own))
            for cluster in own:
                cluster.start()
            for cluster in own:
                cluster.wait()
            complete = compare(a, todo, own, load)
        finally:
            for process in [p for cluster in own for p in cluster.processes.values()]:
                process.kill()  # the data is not needed, and Kafka takes long to stop with many partitions
                process.wait()
    sys.exit(0 if complete else 1)


if __name__ == "__main__":
    main()
