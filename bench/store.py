#!/usr/bin/env python3
"""Measures backups, restores and tiered topics on three nodes of Chronik with SeaweedFS, and prints tables with medians.

It needs Linux, curl 7.75 and 25 GB of disk. Unless weed is on the PATH, micromamba installs it. The tables and the figures of all runs are written
to --results as they come. bench/README.md describes the method."""
import argparse
import collections
import concurrent.futures
import contextlib
import glob
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import clusters
import seaweed
from mirror import GIB, MIB, cell, say

TOPIC = "data"
RECORD_BYTES = 1024
STREAMS = 16  # the downloads of a node
LOCAL_SHARE = 32  # before add-node, local.retention.bytes is this part of a partition
ACTIVE_PARTITIONS = 1000
CHECK_SECONDS = 2  # log.retention.check.interval.ms
PATIENCE_SECONDS = 300
CASES = {"few": (4, 1), "many": (200, 1), "objects": (200, 10)}  # partitions, and the backups that cut them into chunks
PARTS = (*CASES, "latency", "metadata")
STEPS = ("local", "tiered", "add-node")
RATE, SHARE, CPU, MEMORY, COUNT = "{:,.0f} MiB/s", "{:.2f}", "{:,.1f} s", "{:,.0f} MiB", "{:,.0f}"
ROWS = {  # key: title, format
    "objects": ("objects", COUNT),
    "produce": ("a producer writes the topic", RATE),
    "produceCpu": ("↳ processor time per GiB", CPU),
    "upload": ("backup", RATE),
    "uploadCpu": ("↳ processor time per GiB", CPU),
    "uploadMemory": ("↳ memory", MEMORY),
    "download1": ("plain download, 1 stream", RATE),
    "download": (f"plain download, {STREAMS} streams", RATE),
    "copy": (f"plain copy within the server, {STREAMS} streams", RATE),
    "localRead": ("one consumer reads from the nodes' page cache", RATE),
    "localReadCpu": ("↳ processor time per GiB", CPU),
    "read": ("one consumer reads from the store", RATE),
    "readShare": ("↳ share of the faster plain download", SHARE),
    "readCpu": ("↳ processor time per GiB", CPU),
    "readServerCpu": ("↳ that of SeaweedFS", CPU),
    "readBytes": ("↳ bytes downloaded per stored byte", SHARE),
    "readMemory": ("↳ memory", MEMORY),
    "tiered": ("restore, tiered", RATE),
    "tieredShare": ("↳ share of the faster plain download", SHARE),
    "tieredCpu": ("↳ processor time per GiB", CPU),
    "tieredMemory": ("↳ memory", MEMORY),
    "local": ("restore, not tiered", RATE),
    "localShare": ("↳ share of the faster plain download", SHARE),
    "localCpu": ("↳ processor time per GiB", CPU),
    "localMemory": ("↳ memory", MEMORY),
    "verify": ("`backup verify --read-all`", RATE),
    "verifyMemory": ("↳ memory", MEMORY),
    "sweepMemory": ("sweep: memory", MEMORY),
    "sweepObjects": ("↳ objects deleted", COUNT),
    "addSeconds": ("`add-node`", "{:,.1f} s"),
    "addPercent": ("↳ bytes copied, of those that the new replicas serve", "{:.1f} %"),
    "noStore": ("produce p99 without a store", "{:,.1f} ms"),
    "resting": ("↳ with a store at rest", "{:,.1f} ms"),
    "uploading": ("↳ during uploads", "{:,.1f} ms"),
    "reading": ("↳ during reads from the store", "{:,.1f} ms"),
    "outage": ("↳ during an outage", "{:,.1f} ms"),
    "metadataKB": (f"backup of {ACTIVE_PARTITIONS:,} active partitions: growth of the metadata log", "{:,.0f} KB"),
    "metadataSeconds": ("↳ time", "{:,.1f} s"),
    "metadataPuts": ("↳ PUT requests", COUNT),
    "metadataOthers": ("↳ other requests", COUNT),
}

Figures = dict[str, list[float]]  # of one part: the values of all runs for each key of ROWS


def wait_for(what: str, done: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not done():
        if time.monotonic() > deadline:
            sys.exit(f"gave up waiting until {what}")
        time.sleep(0.2)


class Nodes(clusters.Chronik):
    """Three nodes, which have a store if they have a bucket. They take backups only on command."""

    def __init__(self, a: argparse.Namespace, server: seaweed.Server, bucket: str | None, second: bool = False) -> None:
        super().__init__(os.path.join(a.work, bucket or "plain"), a.base + 100 * second, a.bin)
        self.store = {} if bucket is None else {"url": f"s3://{bucket}", "endpoint": server.endpoint, "credentials": server.keys_file, "backup_interval": "0"}
        self.tools = clusters.Tools(a.bin, self)
        self.idle_mib = 0.0

    def launch(self, n: int, command: list[str]) -> None:
        with open(command[-1], "a") as config:  # which add() has just written
            config.write(f'[kafka]\n"log.retention.check.interval.ms" = {CHECK_SECONDS * 1000}\n')
            if self.store:
                config.write("[store]\n" + "".join(f'{key} = "{value}"\n' for key, value in self.store.items()))
        super().launch(n, command)

    def wait(self, seconds: int = 120) -> None:
        super().wait(seconds)
        status = self.tools.ctl_command("cluster", "status")
        wait_for("the cluster is healthy", lambda: subprocess.run(status, capture_output=True, check=False).returncode == 0)
        if self.store:
            wait_for("the store is set up", lambda: self.logged("the cluster owns its store"))

    def restart(self, **store: str) -> None:
        """Restarts the nodes, so that they have no memory that earlier work has used."""
        for p in self.processes.values():
            p.terminate()
        for p in self.processes.values():
            p.wait()
        self.store |= store
        for n in self.nodes:
            self.add(n)
        self.wait()

    def note_idle(self) -> None:
        self.idle_mib = min(self.proc("status", "VmRSS")) / 1024

    def peak_mib(self) -> float:
        """Returns by how much the largest node has exceeded the smallest idle one since it started."""
        return float(max(self.proc("status", "VmHWM"))) / 1024 - self.idle_mib

    def ctl(self, *args: str) -> Any:
        return json.loads(self.tools.ctl(*args, "-o", "json"))

    def create(self, topic: str, partitions: int, *settings: str) -> None:
        self.tools.ctl("topic", "create", topic, "-p", str(partitions), "-r", "3", *(f"-c{s}" for s in settings))

    def set(self, *settings: str) -> None:
        self.tools.ctl("config", "set", TOPIC, *settings, "--yes")

    def produce(self, records: int) -> float:
        """Writes records that do not compress to all partitions, and returns the seconds that it took."""
        result = self.tools.bench("--topic", TOPIC, "--async", "--keyed", "--keys", "1000000", "--message-size", str(RECORD_BYTES),
                                  "--messages", str(records), "--duration", "1h")["result"]
        return float(result["seconds"])

    def consume_command(self, records: int) -> list[str]:
        return list(self.tools.bench_command("--topic", TOPIC, "--mode", "consume", "--messages", str(records), "--duration", "1h"))

    def consume(self, records: int) -> float:
        """Reads records with one client, which checks each, and returns the seconds that it took."""
        result = json.loads(clusters.output(self.consume_command(records)))["result"]
        if result["records"] < records:
            sys.exit(f"the consumer got only {result['records']:,} of {records:,} records")
        return float(result["seconds"])

    def backup(self) -> None:
        self.tools.ctl("backup", "now")  # fails if it is incomplete

    def p99_ms(self, topic: str, rate: int, meanwhile: Callable[[], object]) -> float:
        """Returns the p99 of a producer that runs until a function returns."""
        command = self.tools.bench_command("--topic", topic, "--rate", str(rate), "--warmup", "1s", "--duration", "1h")
        with subprocess.Popen(command, stdout=subprocess.PIPE) as producer:
            try:
                time.sleep(1.2)
                meanwhile()
            finally:
                producer.send_signal(signal.SIGINT)
            report = json.loads(producer.communicate()[0])
        if report["result"]["failed"]:
            sys.exit(f"records were refused: {report['result']['errors']}")
        return float(report["latency"]["p99Ms"])

    def logged(self, pattern: str) -> list[str]:
        return [found for n in self.nodes for found in re.findall(pattern, pathlib.Path(self.work, f"node{n}.log").read_text())]

    def metadata_bytes(self) -> int:
        """Returns how much of the files of a node's metadata log is written. The rest is zeros."""
        return sum(len(path.read_bytes().rstrip(b"\0")) for path in pathlib.Path(self.work, "data1", "metadata", "log").iterdir())


class Part:
    """One part of the benchmark, with a cluster and a bucket of its own."""

    def __init__(self, a: argparse.Namespace, server: seaweed.Server, bucket: str, nodes: Nodes, note: Callable[[str, float], None]) -> None:
        self.a, self.server, self.bucket, self.nodes, self.note = a, server, bucket, nodes, note
        self.records = a.mib * MIB // RECORD_BYTES
        self.chunks: seaweed.Objects = {}
        self.plain_seconds = 0.0  # of the faster download in this round

    def stored(self) -> int:
        return sum(self.chunks.values())

    def timed(self, key: str, nodes: Nodes, size: int, work: Callable[[], Any]) -> float:
        """Notes the rate, processor time and memory of some work, and returns its seconds. The work may return these itself."""
        os.sync()
        began, cpu = time.monotonic(), nodes.cpu()
        own = work()
        seconds = own if isinstance(own, float) else time.monotonic() - began
        self.note(key, size / MIB / seconds)
        self.note(f"{key}Cpu", (nodes.cpu() - cpu) * GIB / size)
        self.note(f"{key}Memory", nodes.peak_mib())
        self.note(f"{key}Share", self.plain_seconds / seconds)
        return seconds

    def transfers(self, partitions: int, backups: int) -> None:
        self.fill(partitions, backups)
        self.verify_and_sweep()
        if "local" in self.a.steps:
            for _ in range(self.a.local_rounds):
                self.plain_downloads()
                with self.restored("local") as target:
                    self.timed("localRead", target, self.stored(), lambda: target.consume(self.records))
        if "tiered" in self.a.steps:
            self.nodes.set("remote.storage.enable=true")
            self.nodes.backup()
            self.nodes.stop()
            for _ in range(self.a.rounds):
                self.tiered_round(partitions)

    def fill(self, partitions: int, backups: int) -> None:
        """Writes the topic in pieces, with a backup after each, and measures the last piece."""
        self.nodes.create(TOPIC, partitions)
        piece = self.records // backups
        self.records = piece * backups
        for _ in range(backups - 1):
            self.nodes.produce(piece)
            self.nodes.backup()
        self.timed("produce", self.nodes, piece * RECORD_BYTES, lambda: self.nodes.produce(piece))
        self.nodes.restart()
        self.nodes.note_idle()
        self.timed("upload", self.nodes, piece * RECORD_BYTES, self.nodes.backup)
        objects = self.server.objects(self.bucket)
        self.chunks = {name: size for name, size in objects.items() if name.endswith(".chunk")}
        self.note("objects", sum("/" in name for name in objects))

    def verify_and_sweep(self) -> None:
        self.nodes.restart(backup_retention="1s")  # all but the newest backup expire
        self.nodes.note_idle()
        self.timed("verify", self.nodes, self.stored(), lambda: self.nodes.tools.ctl("backup", "verify", "--read-all"))
        self.nodes.restart(sweep_interval="1s")  # it begins at once, so the idle memory is that of the last start
        swept = r"swept the store\W+objects\W+(\d+)"
        wait_for("the store is swept", lambda: self.nodes.logged(swept))
        self.note("sweepMemory", self.nodes.peak_mib())
        self.note("sweepObjects", max(map(int, self.nodes.logged(swept))))
        self.nodes.restart(sweep_interval="24h")

    def plain_downloads(self) -> None:
        os.sync()
        seconds = {key: self.server.download(self.bucket, self.chunks, streams) for key, streams in (("download1", 1), ("download", STREAMS))}
        for key, value in seconds.items():
            self.note(key, self.stored() / MIB / value)
        self.plain_seconds = min(seconds.values())

    @contextlib.contextmanager
    def restored(self, key: str) -> Iterator[Nodes]:
        """Yields new nodes that have restored the newest backup."""
        with self.server.bucket(f"{self.bucket}-restored") as bucket, Nodes(self.a, self.server, bucket, second=True) as target:
            target.note_idle()
            self.timed(key, target, self.stored(), lambda: target.tools.ctl("backup", "restore", "--from", f"s3://{self.bucket}", "--yes"))
            yield target

    def tiered_round(self, partitions: int) -> None:
        with self.server.bucket(f"{self.bucket}-copy") as bucket:
            os.sync()
            self.note("copy", self.stored() / MIB / self.server.copy(self.bucket, self.chunks, bucket, STREAMS))
        self.plain_downloads()
        with self.restored("tiered") as target:  # they have no record on disk or in memory
            sent, cpu = self.server.counts()["sent"], self.server.cpu()
            self.timed("read", target, self.stored(), lambda: target.consume(self.records))
            self.note("readServerCpu", (self.server.cpu() - cpu) * GIB / self.stored())
            self.note("readBytes", (self.server.counts()["sent"] - sent) / self.stored())
            if "add-node" in self.a.steps and partitions == CASES["few"][0]:
                self.add_node(target, partitions)

    def add_node(self, nodes: Nodes, partitions: int) -> None:
        """Writes until local retention deletes records, and adds a fourth node."""
        nodes.set(f"local.retention.bytes={self.stored() // partitions // LOCAL_SHARE}")
        more = 3 * self.records // LOCAL_SHARE
        nodes.produce(more)
        nodes.backup()
        time.sleep(2 * CHECK_SECONDS)
        nodes.add(4)
        began = time.monotonic()
        nodes.tools.ctl("cluster", "add-node", "4", *(f"--{kind}={nodes.address(4, kind)}" for kind in nodes.PORTS), "--wait")
        self.note("addSeconds", time.monotonic() - began)
        replicas = len(glob.glob(f"{glob.escape(nodes.work)}/data4/topics/*/*/"))
        copied = nodes.proc("io", "rchar")[-1]  # from sockets and files, so at least what it has received
        self.note("addPercent", 100 * copied / (replicas * (self.records + more) * RECORD_BYTES / partitions))

    def latency(self) -> None:
        a, nodes = self.a, self.nodes
        nodes.create(TOPIC, CASES["few"][0])
        nodes.create("probe", 3)
        piece = self.records // a.rounds
        with Nodes(a, self.server, None, second=True) as plain:
            plain.create("probe", 3)
            for _ in range(a.rounds):
                nodes.produce(piece)
                os.sync()
                self.note("uploading", nodes.p99_ms("probe", a.rate, nodes.backup))
                os.sync()
                self.note("resting", nodes.p99_ms("probe", a.rate, lambda: time.sleep(a.seconds)))
                self.note("noStore", plain.p99_ms("probe", a.rate, lambda: time.sleep(a.seconds)))
        nodes.set("remote.storage.enable=true", "local.retention.ms=1")
        nodes.create("tiered-probe", 3, "remote.storage.enable=true", "local.retention.ms=1000")
        wait_for("the records have left the disks", lambda: nodes.segment_bytes() < self.records * RECORD_BYTES / 10)
        for _ in range(a.rounds):
            os.sync()
            self.note("reading", nodes.p99_ms("probe", a.rate, lambda: nodes.consume(piece * a.rounds)))
            self.outage(piece * a.rounds)

    def outage(self, records: int) -> None:
        """Measures a producer of a tiered topic while its uploads, a backup and a consumer wait for the store."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            with self.server.paused():
                backup, consumer = pool.submit(self.nodes.backup), pool.submit(self.nodes.consume, records)
                self.note("outage", self.nodes.p99_ms("tiered-probe", self.a.rate, lambda: time.sleep(self.a.seconds)))
            backup.result()
            consumer.result()

    def metadata(self) -> None:
        nodes = self.nodes
        nodes.create(TOPIC, ACTIVE_PARTITIONS)
        for _ in range(self.a.rounds):
            nodes.produce(30 * ACTIVE_PARTITIONS)
            size, before, began = nodes.metadata_bytes(), self.server.counts(), time.monotonic()
            nodes.backup()
            self.note("metadataSeconds", time.monotonic() - began)
            requests = self.server.counts() - before
            del requests["sent"]
            if requests["PUT"] < 2 * ACTIVE_PARTITIONS:
                sys.exit("the backup did not upload every partition")
            self.note("metadataKB", (nodes.metadata_bytes() - size) / 1000)
            self.note("metadataPuts", requests.pop("PUT"))
            self.note("metadataOthers", requests.total())


def tables(results: dict[str, Figures]) -> Iterator[str]:
    titles = {name: f"{partitions} partitions" + (f", {backups} backups" if backups > 1 else "") for name, (partitions, backups) in CASES.items()}
    for group in (list(CASES), ["latency"], ["metadata"]):
        if parts := [part for part in group if part in results]:
            yield "| | " + " | ".join(titles.get(part, part) for part in parts) + " | runs |"
            yield "|---" * (len(parts) + 2) + "|"
            for key, (title, form) in ROWS.items():
                if any(columns := [results[part].get(key, []) for part in parts]):
                    yield f"| {title} | " + " | ".join(cell(c, form) for c in columns) + " | " + ", ".join(str(len(c)) for c in columns) + " |"
            yield ""


def measure(a: argparse.Namespace, server: seaweed.Server, name: str, results: dict[str, Figures]) -> None:
    figures = results[name] = collections.defaultdict(list)

    def note(key: str, value: float) -> None:
        if key in ROWS:
            figures[key].append(value)
            say(f"{name}: {key} {ROWS[key][1].format(value)}")
            pathlib.Path(a.results, "runs.json").write_text(json.dumps(results, indent=1))
            pathlib.Path(a.results, "table.md").write_text("\n".join(tables(results)))

    with server.bucket(name) as bucket, Nodes(a, server, bucket) as nodes:
        part = Part(a, server, bucket, nodes, note)
        if name in CASES:
            part.transfers(*CASES[name])
        else:
            {"latency": part.latency, "metadata": part.metadata}[name]()


def parse() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS), help="measure only these parts")
    p.add_argument("--steps", nargs="*", choices=STEPS, default=list(STEPS), help="what follows the backup in the first three parts; add-node needs tiered")
    p.add_argument("--mib", type=int, default=2048, help="size of the records")
    p.add_argument("--rounds", type=int, default=3, help="runs of what can be repeated without writing the topic again")
    p.add_argument("--local-rounds", type=int, default=1, help="restores of the topic while it is not tiered")
    p.add_argument("--rate", type=int, default=1000, help="records per second of the producer whose latency is measured")
    p.add_argument("--seconds", type=int, default=5, help="measured time of that producer at rest and during an outage")
    p.add_argument("--network", type=int, metavar="MBIT", help="limit what the store sends to so many Mbit/s, in a new network namespace; needs root")
    p.add_argument("--results", default="dist/store", metavar="DIR", help="where the tables and the figures of all runs are kept")
    p.add_argument("--append", action="store_true", help="keep the other parts in --results")
    p.add_argument("--bin", default="bin", help="folder of the binaries")
    p.add_argument("--work", help="folder for the data, with a short path (default: the system's temporary folder)")
    p.add_argument("--store-work", metavar="DIR", help="the same for SeaweedFS (default: --work)")
    p.add_argument("--base", type=int, default=23800, help="ports: +1 to +24 and +101 to +124 for two clusters, +201 to +209 for SeaweedFS")
    a = p.parse_args()
    if min(a.mib, a.rounds, a.local_rounds, a.rate, a.seconds, 1 if a.network is None else a.network) <= 0:
        p.error("numbers must be above 0")
    return a


def folder(parent: str | None) -> tempfile.TemporaryDirectory[str]:
    return tempfile.TemporaryDirectory(prefix="store-", dir=parent and os.path.abspath(parent))


def main() -> None:
    a = parse()
    if a.network and not os.environ.get("IN_NAMESPACE"):
        setup = " && ".join(["ip link set lo up", "tc qdisc add dev lo root handle 1: htb",
                             f"tc class add dev lo parent 1: classid 1:1 htb rate {a.network}mbit burst 1mb cburst 1mb quantum 65536",
                             f"tc filter add dev lo parent 1: protocol ip u32 match ip sport {a.base + 201} 0xffff flowid 1:1", 'exec "$@"'])
        os.execvpe("unshare", ["unshare", "--net", "sh", "-c", setup, "sh", sys.executable, *sys.argv], {**os.environ, "IN_NAMESPACE": "1"})
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    os.makedirs(a.results, exist_ok=True)
    results: dict[str, Figures] = {}
    if a.append:
        with contextlib.suppress(FileNotFoundError):
            results = json.loads(pathlib.Path(a.results, "runs.json").read_text())
    with folder(a.store_work or a.work) as objects, folder(a.work) as a.work, seaweed.Server(objects, a.base + 200) as server:
        for name in a.only:
            measure(a, server, name, results)
    print("\n".join(tables(results)), end="")


if __name__ == "__main__":
    main()
