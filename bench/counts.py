#!/usr/bin/env python3
"""Counts what three nodes of Chronik write, call and keep in memory, and fails if a count is above its limit. It needs Linux and 12 GB of disk.

Counts depend little on the machine, but the calls include heartbeats, so they rise on a busy one. side-by-side.py takes the same counts beside Kafka."""
import argparse
import contextlib
import dataclasses
import glob
import os
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

import clusters
import disk

Report = dict[str, Any]  # of chronik-bench

FORWARDED = "--mode metadata --ops alter --forwarded --concurrency 64 --clients 1 --partitions 3"
MOST_DISK_BYTES = 1.25  # per record byte and replica
MOST_SMALL_DISK_BYTES = 2.5  # the same for the first 600,000 records in small batches
MOST_CALLS = 8  # per forwarded change
MOST_MEMORY_MIB = 200
MOST_IDLE_SWITCHES = 450  # per second, of the busiest node
IDLE_BYTES = 1 << 20  # idle nodes write less in a second


@dataclasses.dataclass(frozen=True)
class Usage:
    """What all nodes of a cluster have used since they started."""

    cpu_seconds: float
    calls: int  # to read and write, on sockets and files
    written_bytes: int
    segment_bytes: int

    @staticmethod
    def of(cluster: clusters.Cluster) -> "Usage":
        calls = sum(cluster.proc("io", "syscr") + cluster.proc("io", "syscw"))
        return Usage(cluster.cpu(), calls, sum(cluster.proc("io", "write_bytes")), cluster.segment_bytes())


def operations(report: Report) -> int:
    """Returns the records or requests of a run, with those of its warm-up."""
    return sum(report["result"][k] for k in ("records", "late", "discarded"))


def disk_bytes(cluster: clusters.Cluster, before: Usage, report: Report, device_before: int | None = None) -> float:
    """Returns the bytes written for each byte of a record's value and each replica. The topic must still exist.

    It waits until the nodes stop writing. Records that are then only in a write-ahead log count as if they had been copied to their segments.
    With device_before it counts at the device: the nodes are charged for whole folios of the page cache, even for a small write."""
    after = Usage.of(cluster)
    for _ in range(30):
        time.sleep(1)
        earlier, after = after, Usage.of(cluster)
        if after.written_bytes - earlier.written_bytes < IDLE_BYTES:
            break
    values: int = operations(report) * report["load"]["messageSize"] * report["load"]["replicas"]
    written = after.written_bytes - before.written_bytes if device_before is None else disk.written_bytes(cluster.work) - device_before
    if written < values / 2:
        sys.exit(f"{cluster.name}: Linux does not count the writes to {cluster.work}: choose a folder on a disk with --work")
    return (written + max(0, values - (after.segment_bytes - before.segment_bytes))) / values


def calls(cluster: clusters.Cluster, before: Usage, report: Report) -> float:
    """Returns the read and write calls of all nodes for each request."""
    return (Usage.of(cluster).calls - before.calls) / operations(report)


def cpu_microseconds(cluster: clusters.Cluster, before: Usage, report: Report) -> float:
    """Returns the processor time of all nodes for each record or request."""
    return (Usage.of(cluster).cpu_seconds - before.cpu_seconds) * 1e6 / operations(report)


def memory_mib(cluster: clusters.Cluster, *_: object) -> float:
    """Returns the resident memory of the largest node."""
    return float(max(cluster.proc("status", "VmRSS"))) / 1024


def idle_switches(cluster: clusters.Cluster, seconds: float = 5) -> float:
    """Returns the context switches per second of the node that has the most, over all its threads. No client may be at work."""

    def switches(pid: int) -> int:
        total = 0
        for path in glob.glob(f"/proc/{pid}/task/*/status"):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(path) as f:  # a thread may end
                total += sum(int(line.split()[1]) for line in f if "ctxt_switches:" in line)
        if total == 0:
            sys.exit(f"{cluster.name}: Linux reports no context switches for process {pid}")
        return total

    before = {p.pid: switches(p.pid) for p in cluster.processes.values()}
    began = time.monotonic()
    time.sleep(seconds)
    return max(switches(pid) - n for pid, n in before.items()) / (time.monotonic() - began)


def check(name: str, value: float, most: float, report: Report) -> bool:
    good = value <= most
    print(f"{'ok' if good else 'not ok'}: {name}: {value:.2f}, at most {most:g} (at {report['result']['recordsPerSecond']:,.0f}/s)", flush=True)
    return good


def check_calls(a: argparse.Namespace, cluster: clusters.Cluster, bench: Callable[[str], Report]) -> bool:
    before = Usage.of(cluster)
    report = bench(f"{FORWARDED} --messages {a.changes}")
    return check("read and write calls per forwarded change", calls(cluster, before, report), MOST_CALLS, report)


def check_bulk(a: argparse.Namespace, cluster: clusters.Cluster, bench: Callable[[str], Report]) -> bool:
    before = Usage.of(cluster)
    report = bench(f"--async --messages {a.records} --keep-topic")
    memory = check("MiB of a node after bulk writes", memory_mib(cluster), MOST_MEMORY_MIB, report)
    return check("disk bytes per record byte and replica", disk_bytes(cluster, before, report), MOST_DISK_BYTES, report) and memory


def check_small(_: argparse.Namespace, cluster: clusters.Cluster, bench: Callable[[str], Report]) -> bool:
    """Needs new nodes, because it counts the zeros with which their write-ahead logs grow."""
    os.sync()
    before, device = Usage.of(cluster), disk.written_bytes(cluster.work)
    report = bench("--concurrency 128 --partitions 3 --messages 600000 --keep-topic")
    return check("device bytes per record byte and replica, in small batches", disk_bytes(cluster, before, report, device), MOST_SMALL_DISK_BYTES, report)


def check_idle(a: argparse.Namespace, cluster: clusters.Cluster, bench: Callable[[str], Report]) -> bool:
    tools = clusters.Tools(a.bin, cluster)
    if topics := [name.removeprefix("topic/") for name in tools.ctl("topic", "list", "-o", "name").split()]:
        tools.ctl("topic", "delete", *topics, "--now", "--yes")  # or the nodes would compare their replicas for minutes
    report = bench("--partitions 12 --messages 1000 --keep-topic")
    time.sleep(5)  # the nodes write their segments
    return check("context switches per second of an idle node", idle_switches(cluster), MOST_IDLE_SWITCHES, report)


def main() -> None:
    checks = {"small": check_small, "idle": check_idle, "calls": check_calls, "bulk": check_bulk}
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--only", choices=checks, help="take only these counts")
    p.add_argument("--records", type=int, default=2_000_000, help="records of 1 KiB to write in bulk")
    p.add_argument("--changes", type=int, default=20_000, help="setting changes to forward")
    p.add_argument("--bin", default="bin", help="folder of the binaries")
    p.add_argument("--server", metavar="DIR", help="folder of another chronik-server")
    p.add_argument("--work", default="/var/tmp", help="folder for the data, on a disk")
    p.add_argument("--base", type=int, default=22000, help="ports: +1 to +23")
    a = p.parse_args()
    if min(a.records, a.changes) < 1:
        p.error("--records and --changes must be at least 1")
    with tempfile.TemporaryDirectory(prefix="counts-", dir=a.work) as work, clusters.Chronik(work, a.base, a.server or a.bin) as cluster:
        tools = clusters.Tools(a.bin, cluster)
        tools.await_service()

        def bench(arguments: str) -> Report:
            report: Report = tools.bench("--replication-factor", "3", "--duration", "90s", *arguments.split())
            return report

        results = [run(a, cluster, bench) for name, run in checks.items() if a.only in (None, name)]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
