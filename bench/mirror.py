#!/usr/bin/env python3
"""Copies a topic from Apache Kafka to three new nodes of Chronik, with a mirror and with MirrorMaker 2 in turn, and prints a table with medians.

It needs Linux, Java 17 and 12 GB of disk. KAFKA_HOME is an unpacked release of Kafka; without it, Maven loads one. The table and the figures of all runs
are written to --results as they come. bench/README.md describes the method."""
import argparse
import contextlib
import glob
import json
import os
import signal
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

import clusters

Figures = dict[str, Any]  # of one run

MIB, GIB = 2**20, 2**30
CASES = {"mirror": "mirror", "mirrormaker": "MirrorMaker 2", "producer": "producer"}
RECORDS = ["--message-size", "1KiB", "--payload", "json", "--compression", "lz4", "--batch-bytes", "64KiB"]
START_UP = 0.1  # the part of a copy that is not measured
POLL_SECONDS = 0.2
PATIENCE_SECONDS = 120  # the longest wait for the next record of a copy
WARMUP_SECONDS = 2  # of the steady state
IDLE_SECONDS = 4
BEGIN = time.monotonic()

# Only the connector that copies records runs, in a standalone worker, which is the cheapest way to run MirrorMaker.
WORKER = """bootstrap.servers={target}
listeners=http://127.0.0.1:{port}
plugin.discovery=service_load
offset.storage.file.filename={work}/offsets
key.converter=org.apache.kafka.connect.converters.ByteArrayConverter
value.converter=org.apache.kafka.connect.converters.ByteArrayConverter
producer.acks=all
producer.enable.idempotence=true
producer.max.in.flight.requests.per.connection=5
producer.compression.type=lz4
producer.batch.size=131072
producer.max.request.size=8388608
producer.buffer.memory=268435456
producer.send.buffer.bytes=-1
"""
CONNECTOR = """name=copy
connector.class=org.apache.kafka.connect.mirror.MirrorSourceConnector
tasks.max={tasks}
topics={topic}
source.cluster.alias=source
source.cluster.bootstrap.servers={source}
target.cluster.alias=target
target.cluster.bootstrap.servers={target}
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
replication.factor=3
offset-syncs.topic.location=target
sync.topic.acls.enabled=false
source.consumer.max.poll.records=5000
source.consumer.receive.buffer.bytes=-1
"""
ROWS = [  # key, title, format
    ("mibPerSecond", "throughput", "{:,.0f} MiB/s"),
    ("seconds", "↳ time from the command until the copy is complete", "{:,.1f} s"),
    ("cpuPerGiB", "processor time per GiB, copier and nodes", "{:,.1f} s"),
    ("copierCpuPerGiB", "↳ of MirrorMaker's process", "{:,.1f} s"),
    ("p50Ms", "behind, p50", "{:,.0f} ms"),
    ("p99Ms", "↳ p99", "{:,.0f} ms"),
    ("maxMs", "↳ maximum", "{:,.0f} ms"),
    ("steadyPercent", "↳ share of a core meanwhile", "{:,.0f} %"),
    ("idlePercent", "share of a core without new records", "{:,.1f} %"),
    ("peakMiB", "peak memory of a node", "{:,.0f} MiB"),
    ("emptyMiB", "↳ before the first record", "{:,.0f} MiB"),
    ("copierMiB", "↳ of MirrorMaker's process", "{:,.0f} MiB"),
    ("cutOverSeconds", "`mirror promote`, until a record is acknowledged", "{:,.1f} s"),
]


def say(text: str) -> None:
    print(f"{time.monotonic() - BEGIN:4.0f} s  {text}", file=sys.stderr, flush=True)


class Source(clusters.Kafka):
    """One node of Kafka, which keeps its data when it stops."""

    release = clusters.MIRROR_MAKER

    def __init__(self, work: str, base: int) -> None:
        super().__init__(work, base, nodes=(1,))
        self.saved = os.path.join(self.work, "command.json")

    def start(self) -> None:
        if os.path.exists(self.saved):
            with open(self.saved) as f:
                self.launch(1, json.load(f))
            return
        super().start()
        with open(self.saved, "w") as f:
            json.dump(self.commands[1], f)

    def stop(self) -> None:
        for p in self.processes.values():
            p.terminate()
            p.wait()

    def files(self, topic: str) -> list[str]:
        return glob.glob(f"{glob.escape(self.work)}/data1/{topic}-*/*.log")

    def size(self, topic: str) -> int:
        return sum(map(os.path.getsize, self.files(topic)))

    def cache(self, topic: str) -> None:
        """Reads a topic into the page cache."""
        for path in self.files(topic):
            with open(path, "rb") as f:
                while f.read(MIB):
                    pass


class MirrorMaker(clusters.Cluster):
    """A worker of Kafka Connect that copies a topic. Its heap and garbage collector are those of Kafka's start scripts."""

    name = "MirrorMaker"

    def __init__(self, work: str, base: int, **values: object) -> None:
        super().__init__(work, base, nodes=(1,))
        self.values = {"work": self.work, "port": base + 1, **values}

    def add(self, n: int) -> None:
        files = {"worker.properties": WORKER, "connector.properties": CONNECTOR,
                 "log4j2.properties": "rootLogger.level=warn\nrootLogger.appenderRef.s.ref=S\nappender.s.type=Console\nappender.s.name=S\n"}
        for name, text in files.items():
            with open(os.path.join(self.work, name), "w") as f:
                f.write(text.format(**self.values))
        self.launch(n, ["java", "-Xms256M", "-Xmx2G", *clusters.Kafka.collector, "-cp", f"{clusters.load_jars(clusters.MIRROR_MAKER)}/*",
                        f"-Dlog4j2.configurationFile={self.work}/log4j2.properties", "org.apache.kafka.connect.cli.ConnectStandalone",
                        f"{self.work}/worker.properties", f"{self.work}/connector.properties"])


def list_ends(port: int, topic: str, partitions: list[int]) -> dict[int, int]:
    """Returns the high watermarks of those partitions that a node leads. chronikctl would cost too much processor time in a loop."""
    request = struct.pack(f">hhihiih{len(topic)}si", 2, 1, 0, -1, -1, 1, len(topic), topic.encode(), len(partitions))  # ListOffsets, version 1
    request += b"".join(struct.pack(">iq", p, -1) for p in partitions)
    with socket.create_connection(("127.0.0.1", port), 60) as s, s.makefile("rb") as reader:
        s.sendall(struct.pack(">i", len(request)) + request)
        response = reader.read(int.from_bytes(reader.read(4), "big"))
    return {p: offset for p, error, _, offset in struct.iter_unpack(">ihqq", response[14 + len(topic):]) if not error}


def ends(cluster: clusters.Cluster, topic: str, partitions: int) -> dict[int, int]:
    """Returns the high watermarks of the partitions that have a leader."""
    found: dict[int, int] = {}
    for n in cluster.nodes:
        if missing := [p for p in range(partitions) if p not in found]:
            found |= list_ends(cluster.base + n, topic, missing)
    return found


def topic_of(partitions: int) -> str:
    return f"copy{partitions}"


def fill(a: argparse.Namespace, source: Source, partitions: int) -> None:
    """Writes to a topic of the source until its files have the wanted size."""
    topic, records, count = topic_of(partitions), 0, 10_000
    first = source.size(topic)
    while (size := source.size(topic)) < a.mib * MIB:
        if records:
            count = max(1000, (a.mib * MIB - size) * records // (size - first))
        say(f"writing {count:,} records to {topic}")
        produce(a, source, partitions, count)
        records += count


def produce(a: argparse.Namespace, cluster: clusters.Cluster, partitions: int, records: int) -> None:
    report = clusters.Tools(a.bin, cluster).bench("--topic", topic_of(partitions), "--create-topic", "--partitions", str(partitions), "--replication-factor",
                                                  str(len(cluster.nodes)), "--async", "--messages", str(records), "--duration", "1h", *RECORDS)
    if report["result"]["failed"]:
        sys.exit(f"{cluster.name} refused records: {report['result']['errors']}")


class Sample(NamedTuple):
    """The progress of a copy at one time."""

    time: float
    records: int
    nodes: float  # seconds of processor time
    copier: float


class Run:
    """One copy of a topic to new nodes."""

    def __init__(self, a: argparse.Namespace, source: Source, target: clusters.Chronik, partitions: int) -> None:
        self.a, self.source, self.target, self.partitions, self.topic = a, source, target, partitions, topic_of(partitions)
        self.tools = clusters.Tools(a.bin, target)
        self.copier: MirrorMaker | None = None
        self.figures: Figures = {"records": sum(self.source_ends().values()), "bytes": source.size(self.topic)}

    def source_ends(self) -> dict[int, int]:
        for _ in range(PATIENCE_SECONDS):
            if len(found := ends(self.source, self.topic, self.partitions)) == self.partitions:
                return found
            time.sleep(1)
        sys.exit(f"the source does not serve all partitions of {self.topic}")

    def sample(self) -> Sample:
        records = sum(ends(self.target, self.topic, self.partitions).values())
        return Sample(time.monotonic(), records, self.target.cpu(), self.copier.cpu() if self.copier else 0)

    def cpu(self) -> float:
        return float(self.target.cpu() + (self.copier.cpu() if self.copier else 0))

    def await_records(self, records: float) -> Sample:
        """Returns the first sample in which the target has that many records."""
        advanced = now = self.sample()
        while now.records < records:
            time.sleep(POLL_SECONDS)
            if (now := self.sample()).records > advanced.records:
                advanced = now
            elif now.time - advanced.time > PATIENCE_SECONDS:
                sys.exit(f"the copy stopped at {now.records:,} of {records:,.0f} records")
        return now

    def copy(self, began: float) -> None:
        """Measures a copy that has been started."""
        total = self.figures["records"]
        first, last = self.await_records(total * START_UP), self.await_records(total)
        if first.records >= total:
            sys.exit("the copy was too short to be measured: raise --mib")
        gib = self.figures["bytes"] / GIB * (1 - first.records / total)
        self.figures |= {"seconds": last.time - began, "mibPerSecond": gib * 1024 / (last.time - first.time),
                         "cpuPerGiB": (last.nodes + last.copier - first.nodes - first.copier) / gib}
        if self.copier:
            self.figures["copierCpuPerGiB"] = (last.copier - first.copier) / gib

    @contextlib.contextmanager
    def arrivals(self) -> Iterator[list[tuple[int, float]]]:
        """Yields a growing list with the timestamp of each new record, and the time at which a consumer of the target had it, in milliseconds."""
        seen: list[tuple[int, float]] = []
        with subprocess.Popen(self.tools.ctl_command("consume", self.topic, "-o", "end", "-f", r"%d\n"), stdout=subprocess.PIPE) as consumer:
            reader = threading.Thread(target=lambda: seen.extend((int(line), time.time() * 1000) for line in consumer.stdout or ()))
            reader.start()
            try:
                yield seen
            finally:
                consumer.terminate()
                reader.join()

    def follow(self) -> None:
        """Measures the steady state, while the source gets records with keys at a fixed rate."""
        with self.arrivals() as seen:
            time.sleep(1)  # for the consumer
            os.sync()  # what the copy has left to write
            began, cpu = time.time(), self.cpu()
            clusters.Tools(self.a.bin, self.source).bench("--topic", self.topic, "--rate", str(self.a.rate), "--keyed", "--warmup", "0s",
                                                          "--duration", f"{WARMUP_SECONDS + self.a.seconds}s", *RECORDS)
            self.figures["steadyPercent"] = 100 * (self.cpu() - cpu) / (time.time() - began)
            self.await_records(sum(self.source_ends().values()))
            time.sleep(0.5)  # for the consumer
        first = min(seen, default=(0, 0))[0]
        delays = [arrived - written for written, arrived in seen if written >= first + WARMUP_SECONDS * 1000]
        if len(delays) < 0.8 * self.a.rate * self.a.seconds:
            sys.exit(f"only {len(delays):,} records arrived in the steady state: lower --rate")
        percentiles = statistics.quantiles(delays, n=100, method="inclusive")
        self.figures |= {"p50Ms": percentiles[49], "p99Ms": percentiles[98], "maxMs": max(delays)}

    def rest(self) -> None:
        began, cpu = time.monotonic(), self.cpu()
        time.sleep(IDLE_SECONDS)
        self.figures["idlePercent"] = 100 * (self.cpu() - cpu) / (time.monotonic() - began)

    def note_memory(self) -> None:
        self.figures["peakMiB"] = max(self.target.proc("status", "VmHWM")) / 1024
        if self.copier:
            self.figures["copierMiB"] = self.copier.proc("status", "VmHWM")[0] / 1024

    def observe(self, began: float) -> None:
        """Takes the figures that both copiers have, and checks that each partition has as many records as on the source."""
        self.copy(began)
        self.follow()
        self.rest()
        self.note_memory()
        if ends(self.target, self.topic, self.partitions) != self.source_ends():
            sys.exit("the copy's partitions do not end at the source's offsets")

    def verify(self) -> None:
        report = json.loads(self.tools.ctl("mirror", "verify", self.topic, "-o", "json"))
        if report["records"] != sum(self.source_ends().values()):
            sys.exit(f"mirror verify compared only {report['records']:,} records")

    def promote(self) -> None:
        began = time.monotonic()
        self.tools.ctl("mirror", "promote", self.topic)
        subprocess.run(self.tools.ctl_command("produce", self.topic), input=b"first\n", stdout=subprocess.DEVNULL, check=True)
        self.figures["cutOverSeconds"] = time.monotonic() - began

    def mirror(self) -> None:
        began = time.monotonic()
        self.tools.ctl("mirror", "create", "--name", "source", "--from", self.source.addresses, "--topics", self.topic)
        self.observe(began)
        self.verify()
        self.promote()

    def mirrormaker(self) -> None:
        began = time.monotonic()
        with MirrorMaker(self.target.work, self.a.base + 200, source=self.source.addresses, target=self.target.addresses, topic=self.topic,
                         tasks=self.a.tasks) as self.copier:
            self.observe(began)

    def producer(self) -> None:
        """Measures nodes without a copier: with an empty topic, and while a producer writes as many records as the source has."""
        self.tools.ctl("topic", "create", self.topic, "-p", str(self.partitions), "-r", "3")
        time.sleep(IDLE_SECONDS)
        self.rest()
        self.figures["emptyMiB"] = max(self.target.proc("status", "VmRSS")) / 1024
        produce(self.a, self.target, self.partitions, self.figures["records"])
        self.note_memory()


def measure(a: argparse.Namespace, source: Source, work: str, case: str, partitions: int) -> Figures:
    with clusters.Chronik(work, a.base, a.bin) as target:
        run = Run(a, source, target, partitions)
        run.tools.await_service()
        source.cache(run.topic)
        os.sync()
        {"mirror": run.mirror, "mirrormaker": run.mirrormaker, "producer": run.producer}[case]()
    return {"case": case, "partitions": partitions, **run.figures}


def cell(values: list[float], form: str) -> str:
    if not values:
        return "-"
    low, high = form.format(min(values)), form.format(max(values))
    return form.format(statistics.median(values)) + (f" ({low.split()[0]} to {high.split()[0]})" if low != high else "")


def table(runs: list[Figures]) -> Iterator[str]:
    for partitions in sorted({r["partitions"] for r in runs}):
        columns = [[r for r in runs if (r["case"], r["partitions"]) == (case, partitions)] for case in CASES]
        yield f"| {partitions:,} partitions | " + " | ".join(CASES.values()) + " | mirror / MirrorMaker 2 |"
        yield "|---" * (len(CASES) + 2) + "|"
        for key, title, form in ROWS:
            values = [[r[key] for r in column if key in r] for column in columns]
            own, other = (statistics.median(v or [0]) for v in values[:2])
            yield f"| {title} | " + " | ".join(cell(v, form) for v in values) + (f" | {own / other:.2f} |" if own and other else " | - |")
        yield "| runs | " + " | ".join(str(len(column)) for column in columns) + " | |"
        yield ""


def record(a: argparse.Namespace, runs: list[Figures]) -> None:
    with open(os.path.join(a.results, "runs.json"), "w") as out:
        json.dump(runs, out, indent=1)
    with open(os.path.join(a.results, "table.md"), "w") as out:
        out.write("\n".join(table(runs)))


def parse() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--only", nargs="*", choices=CASES, default=list(CASES), help="measure only these cases; with none, only fill the source")
    p.add_argument("--partitions", type=int, nargs="+", default=[100, 1000], help="one topic for each number")
    p.add_argument("--mib", type=int, default=2048, help="size of each topic on the source's disk")
    p.add_argument("--rounds", type=int, default=3, help="runs of each case")
    p.add_argument("--rate", type=int, default=1000, help="records per second in the steady state")
    p.add_argument("--seconds", type=int, default=10, help="measured time of the steady state")
    p.add_argument("--tasks", type=int, default=os.cpu_count(), help="of MirrorMaker (default: one for each core)")
    p.add_argument("--source", metavar="DIR", help="keep the source in this folder, and use it again if it is there; keep --base the same")
    p.add_argument("--results", default="dist/mirror", metavar="DIR", help="where the table and the figures of all runs are kept")
    p.add_argument("--append", action="store_true", help="add to the runs in --results")
    p.add_argument("--bin", default="bin", help="folder of the binaries")
    p.add_argument("--work", help="folder for the data (default: the system's temporary folder)")
    p.add_argument("--base", type=int, default=23500, help="ports: +1 to +23 for Chronik, +101 and +111 for Kafka, +201 for MirrorMaker")
    a = p.parse_args()
    if min(a.mib, a.rounds, a.rate, a.seconds, a.tasks, *a.partitions) <= 0:
        p.error("numbers must be above 0")
    return a


def main() -> None:
    a = parse()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    os.makedirs(a.results, exist_ok=True)
    runs: list[Figures] = []
    if a.append:
        with contextlib.suppress(FileNotFoundError), open(os.path.join(a.results, "runs.json")) as f:
            runs = json.load(f)
    with tempfile.TemporaryDirectory(prefix="mirror-", dir=a.work) as work, Source(os.path.abspath(a.source or work), a.base + 100) as source:
        for partitions in a.partitions:
            fill(a, source, partitions)
        for i in range(a.rounds):
            for partitions in a.partitions:
                for case in a.only[::-1 if i % 2 else 1]:
                    runs.append(figures := measure(a, source, os.path.abspath(work), case, partitions))
                    say(f"{case}, {partitions:,} partitions: " + ", ".join(f"{key} {figures[key]:.1f}" for key, _, _ in ROWS if key in figures))
                    record(a, runs)
    print("\n".join(table(runs)), end="")


if __name__ == "__main__":
    main()
