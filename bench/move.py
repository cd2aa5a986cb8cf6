#!/usr/bin/env python3
"""Measures what producers notice when three nodes become five and three again, in Chronik and then in Apache Kafka.

Chronik plans the moves itself (add-node, remove-node). Kafka gets the same replicas by reassignments without a throttle, and its two new brokers
run from the beginning. Producers write with acks=all and acks=1, and a consumer group reads. Finally, one partition is copied without any load."""
import argparse, contextlib, json, os, shutil, signal, subprocess, sys, tempfile, time

import clusters

TOPICS = ("large", "acks-all", "acks-1")


def assignment(tools, *topics):
    return {f"{p['topic']}:{p['partition']}": p["replicas"] for p in json.loads(tools.ctl("partition", "list", *topics, "-o", "json"))["items"]}


def reassign(tools, target):
    """Moves partitions to the given nodes, and waits until they are there."""
    for partition, nodes in target.items():
        tools.ctl("partition", "move", partition, "--replicas", ",".join(map(str, nodes)), "--yes")
    deadline = time.monotonic() + 600
    while assignment(tools, *{p.split(":")[0] for p in target}) != target:
        if time.monotonic() > deadline:
            sys.exit("the partitions have not moved after 10 minutes")
        time.sleep(0.2)


def admit(tools, cluster, n):
    tools.ctl("cluster", "add-node", str(n), *(f"--{kind}={cluster.address(n, kind)}" for kind in cluster.PORTS), "--wait")


def change_chronik(tools, cluster, steps):
    """Adds and removes nodes 4 and 5, and records the assignment after each step."""
    for n in (4, 5):
        admit(tools, cluster, n)
        steps.append(assignment(tools, *TOPICS))
    for n in (5, 4):
        tools.ctl("cluster", "remove-node", str(n), "--yes", "--wait")
        steps.append(assignment(tools, *TOPICS))


def change_kafka(tools, _, steps):
    for target in steps:
        reassign(tools, target)


def stolen():
    """Returns the seconds per processor for which the host has kept this virtual machine waiting."""
    with open("/proc/stat") as f:
        return int(f.readline().split()[8]) / os.sysconf("SC_CLK_TCK") / os.cpu_count()


def under_load(a, tools, action):
    """Runs an action while producers write. Returns its time in seconds, the stolen share of that time, and the reports of the producers."""
    load = ["--rate", str(a.rate), "--duration", "30m", "--warmup", "2s", "--verify"]
    producers = [subprocess.Popen(tools.bench_command("--topic", f"acks-{acks}", "--acks", acks, *load), stdout=subprocess.PIPE) for acks in ("all", "1")]
    try:
        time.sleep(2.5)
        begin, steal = time.monotonic(), stolen()
        action()
        took, steal = time.monotonic() - begin, stolen() - steal
    finally:
        for p in producers:
            p.send_signal(signal.SIGTERM)  # it then reads its records back
    return took, steal / took, [json.loads(p.communicate()[0]) for p in producers]


def measure(a, cluster, change, steps):
    tools = clusters.Tools(a.bin, cluster)
    tools.ctl("topic", "create", *TOPICS, "-p", "10", "-r", "3")
    tools.bench("--topic", "large", "--async", "--keyed", "--messages", str(a.mib << 10))
    with subprocess.Popen(tools.ctl_command("consume", *TOPICS[1:], "-g", "readers"), stdout=subprocess.DEVNULL) as reader, contextlib.ExitStack() as end:
        end.callback(reader.terminate)
        under_load(a, tools, lambda: time.sleep(5))  # creates the topic of the group on the first three nodes
        for n in (4, 5):
            cluster.add(n)
        cluster.evict()  # old records are read from the disk, as on a real node
        under_load(a, tools, lambda: time.sleep(a.warm if change is change_kafka else 5))
        _, steal_before, before = under_load(a, tools, lambda: time.sleep(30))  # about as long as the change
        took, steal, during = under_load(a, tools, lambda: change(tools, cluster, steps))
        if reader.poll() is not None:
            sys.exit(f"{cluster.name}: the consumer has failed")
    waits = [f"{b['latency']['p99Ms']:.1f} and {d['latency']['p99Ms']:.1f} ms ({d['latency']['p99Ms'] / b['latency']['p99Ms']:.1f})" for b, d in zip(before, during)]
    failed, lost = sum(r["result"]["failed"] for r in during), sum(r["integrity"]["lost"] for r in during)
    rates = f"{copy_rate(a, tools, cluster):.0f} MiB/s | {disk_rate(a.copy_mib, cluster.work):.0f} MiB/s"
    print(f"| {cluster.name} | {took:.0f} s | {' | '.join(waits)} | {100 * steal_before:.0f} and {100 * steal:.0f} % | {failed}, {lost} | {rates} |", flush=True)


def copy_rate(a, tools, cluster):
    """Returns the MiB per second at which a partition that is not in the page cache moves in an idle cluster."""
    tools.ctl("topic", "create", "single", "-p", "1", "-r", "1")
    reassign(tools, {"single:0": [1]})
    tools.bench("--topic", "single", "--async", "--messages", str(a.copy_mib << 10))
    cluster.evict()
    time.sleep(1)  # until the cluster counts as idle
    begin = time.monotonic()
    reassign(tools, {"single:0": [2]})
    os.sync()  # Kafka's copy is not on the disk before
    return a.copy_mib / (time.monotonic() - begin)


def disk_rate(mib, folder):
    """Returns the MiB per second at which a file that is not in the page cache is copied and synced. Like the nodes, both files share a disk."""
    block = os.urandom(1 << 20)
    with tempfile.TemporaryFile(dir=folder, buffering=0) as f, tempfile.TemporaryFile(dir=folder, buffering=0) as copy:
        for _ in range(mib):
            f.write(block)
        os.fsync(f.fileno())
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        f.seek(0)
        begin = time.monotonic()
        shutil.copyfileobj(f, copy, len(block))
        os.fsync(copy.fileno())
        return mib / (time.monotonic() - begin)


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--mib", type=int, default=500, help="size of the topic that is moved, without replicas")
    p.add_argument("--copy-mib", type=int, default=2000, help="size of the partition that is copied without load")
    p.add_argument("--rate", type=int, default=1000, help="records of 1 KiB per second and producer")
    p.add_argument("--warm", type=int, default=90, help="seconds of load with which Kafka is warmed")
    p.add_argument("--rounds", type=int, default=3, help="runs of Chronik, each on a new cluster; Kafka repeats the last one")
    p.add_argument("--no-kafka", action="store_true", help="measure only Chronik")
    p.add_argument("--bin", default="bin", help="folder of the binaries")
    p.add_argument("--base", type=int, default=22000, help="first port")
    a = p.parse_args()
    print("| | 3 to 5 to 3 nodes | p99 before and during, acks=all | acks=1 | steal time | records failed, lost | copy without load | a plain file |\n" + "|---" * 8 + "|")
    with tempfile.TemporaryDirectory(prefix="move-") as work:
        for _ in range(a.rounds):
            steps = []
            with clusters.Chronik(work, a.base, a.bin) as c:
                measure(a, c, change_chronik, steps)
        if not a.no_kafka:
            with clusters.Kafka(work, a.base + 200) as c:
                measure(a, c, change_kafka, steps)


if __name__ == "__main__":
    main()
