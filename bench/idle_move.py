#!/usr/bin/env python3
"""Measures how fast a partition moves between two nodes of an idle cluster, and compares that with what the disk or the network can do.

Without a limit, the comparison is a plain copy of a file on the same disk. On a small machine the processors limit both. --disk and --network
make the disk or the network the bottleneck; they need Linux and root."""
import argparse, contextlib, glob, os, statistics, subprocess, sys, tempfile, time

import clusters
from move import disk_rate, reassign

MIB = 1 << 20
SETTLE = 4  # seconds in which the space of the previous copy is freed


def write(path, text):
    with open(path, "w") as f:
        f.write(text)


def disk_of(folder):
    """Returns MAJOR:MINOR of the whole disk that contains a folder."""
    dev = os.stat(folder).st_dev
    path = os.path.realpath(f"/sys/dev/block/{os.major(dev)}:{os.minor(dev)}")
    with open(os.path.join(path, ".." if os.path.exists(f"{path}/partition") else "", "dev")) as f:
        return f.read().strip()


@contextlib.contextmanager
def limited_disk(pid, disk, mib):
    """Lets a process read and write a disk at mib MiB/s each, as if it had a disk of that speed to itself."""
    v1 = os.path.isdir("/sys/fs/cgroup/blkio")
    root = "/sys/fs/cgroup/blkio" if v1 else "/sys/fs/cgroup"
    group = f"{root}/chronik-{pid}"
    os.mkdir(group)
    try:
        if v1:
            for kind in ("read", "write"):
                write(f"{group}/blkio.throttle.{kind}_bps_device", f"{disk} {mib * MIB}")
        else:
            write(f"{group}/io.max", f"{disk} rbps={mib * MIB} wbps={mib * MIB}")
        write(f"{group}/cgroup.procs", str(pid))
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            write(f"{root}/cgroup.procs", str(pid))
        os.rmdir(group)


def move_rate(tools, cluster, source, target):
    """Returns the MiB per second at which the partition moves, from the command until the target is its only replica."""
    size = sum(map(os.path.getsize, glob.glob(f"{cluster.work}/data{source}/**/topics/*/*/*.log", recursive=True)))
    cluster.evict()
    begin = time.monotonic()
    reassign(tools, {"single:0": [target]})
    return size / MIB / (time.monotonic() - begin)


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--mib", type=int, default=2000, help="size of the partition")
    p.add_argument("--rounds", type=int, default=5, help="number of moves")
    limit = p.add_mutually_exclusive_group()
    limit.add_argument("--disk", type=int, metavar="MIB", help="limit each node's reads and writes to so many MiB/s, with a cgroup")
    limit.add_argument("--network", type=int, metavar="MBIT", help="limit the network to so many Mbit/s, in a new network namespace")
    p.add_argument("--bin", default="bin", help="folder of the binaries")
    p.add_argument("--base", type=int, default=22000, help="first port")
    a = p.parse_args()
    if a.network and not os.environ.get("IN_NAMESPACE"):
        os.execvpe("unshare", ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", sys.executable, *sys.argv], {**os.environ, "IN_NAMESPACE": "1"})
    with tempfile.TemporaryDirectory(prefix="move-") as work, clusters.Chronik(work, a.base, a.bin) as cluster, contextlib.ExitStack() as limits:
        tools = clusters.Tools(a.bin, cluster)
        tools.ctl("topic", "create", "single", "-p", "1", "-r", "1")
        reassign(tools, {"single:0": [1]})
        tools.bench("--topic", "single", "--async", "--messages", str(a.mib << 10))
        reassign(tools, {"single:0": [2]})  # now all records are in segments, where move_rate counts them
        if a.network:
            subprocess.run(f"tc qdisc add dev lo root tbf rate {a.network}mbit burst 1mb latency 20ms".split(), check=True)
        if a.disk:
            for node in cluster.processes.values():
                limits.enter_context(limited_disk(node.pid, disk_of(work), a.disk))
        bound = a.network * 1e6 / 8 / MIB if a.network else a.disk
        print(f"| move | {'the limit' if bound else 'a plain file'} | ratio |\n|---|---|---|")
        ratios = []
        for i in range(a.rounds):
            time.sleep(SETTLE)
            moved = move_rate(tools, cluster, *((2, 3), (3, 2))[i % 2])
            time.sleep(SETTLE)
            most = bound or disk_rate(a.mib, work)
            ratios.append(moved / most)
            print(f"| {moved:.0f} MiB/s | {most:.0f} MiB/s | {ratios[-1]:.2f} |", flush=True)
        print(f"\nmedian ratio: {statistics.median(ratios):.2f}")


if __name__ == "__main__":
    main()
