#!/usr/bin/env python3
"""Shows where the processors go in the rows of side-by-side.py, on three nodes of Chronik. It needs Linux, and perf with access to tracepoints.

The shares of nodes, client, idle and steal are those of the whole machine. So are the system calls, wake-ups and context switches, which are
per record or change. The last two columns divide the time of the nodes."""
import argparse, collections, importlib, os, re, signal, subprocess, sys, tempfile

import clusters

side_by_side = importlib.import_module("side-by-side")

PARTS = {  # a sample belongs to the first part that occurs in its stack
    "syncs": r"sys_fdatasync|sys_fsync|sys_sync_file_range",
    "file writes": r"sys_pwrite|sys_fadvise",
    "file reads": r"sys_pread",
    "sockets": r"sys_read|sys_write|sys_sendmsg|sys_recv",
    "page faults": r"exc_page_fault|do_page_fault",
    "garbage collection": r"runtime\.(gcBgMarkWorker|gcAssistAlloc|bgsweep|bgscavenge)",
    "scheduler": r"runtime\.(sysmon|schedule|futex|usleep|findRunnable)|sys_epoll",
    "checksums": r"hash/crc32",
    "other code": r"",
}
EVENTS = {"system calls": "raw_syscalls:sys_enter", "wake-ups": "sched:sched_waking", "context switches": "context-switches"}


def counters(cluster):
    """Returns seconds of processor time by use."""
    with open("/proc/stat") as f:
        stat = {name: [int(v) for v in values] for name, *values in map(str.split, f)}
    cpu, own = [v / os.sysconf("SC_CLK_TCK") for v in stat["cpu"][:8]], os.times()
    return collections.Counter(nodes=cluster.cpu(), client=own.children_user + own.children_system, idle=cpu[3] + cpu[4], steal=cpu[7], all=sum(cpu))


def parts(data):
    """Returns two columns: the share of the samples that are in the kernel, and the larger parts."""
    stacks = subprocess.check_output(["perf", "script", "-i", data, "-F", "ip,sym"], text=True).strip().split("\n\n")
    found = collections.Counter(next(part for part, pattern in PARTS.items() if re.search(pattern, stack)) for stack in stacks)
    kernel = sum(stack.lstrip().startswith("ffff") for stack in stacks)
    return f"{kernel / len(stacks):.0%} | " + ", ".join(f"{part} {n / len(stacks):.0%}" for part, n in found.most_common() if n >= 0.05 * len(stacks))


def measure(a, cluster, name, arguments):
    data = os.path.join(a.results, re.sub(r"\W+", "-", name) + ".data")
    if name == side_by_side.COLD:
        cluster.evict()
    elif side_by_side.BACKLOG in arguments:
        side_by_side.bench(a, cluster.addresses, arguments, a.seconds)  # fills the cache
    nodes = ",".join(str(p.pid) for p in cluster.processes.values())
    with subprocess.Popen(["perf", "record", "-q", "-g", "-F", "499", "-e", "cpu-clock", "-o", data, "-p", nodes]) as perf, \
         subprocess.Popen(["perf", "stat", "-a", "-x,", "-e", ",".join(EVENTS.values())], stderr=subprocess.PIPE, text=True) as stat:
        before = counters(cluster)
        report, why = side_by_side.bench(a, cluster.addresses, arguments, a.seconds, "--keep-topic")
        used = counters(cluster) - before
        perf.terminate()
        stat.send_signal(signal.SIGINT)
        output = stat.communicate()[1]
    counts = re.findall(r"^(\d+),", output, re.MULTILINE)
    if len(counts) != len(EVENTS):
        sys.exit(f"perf cannot count the events: {output}")
    if not report:
        sys.exit(f"{name}: {why}")
    shares = " | ".join(f"{used[k] / used['all']:.0%}" for k in ("nodes", "client", "idle", "steal"))
    result = report["result"]
    each = " | ".join(f"{int(n) / result['records']:.2f}" for n in counts)
    print(f"| {name} | {result['recordsPerSecond']:,.0f} | {shares} | {each} | {parts(data)} |", flush=True)


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--only", default="", help="regular expression that selects rows")
    p.add_argument("--seconds", type=int, default=4, help="length of a run")
    p.add_argument("--results", default="dist/profiles", help="where the profiles are kept, for perf report")
    p.add_argument("--bin", default="bin", help="folder of the binaries")
    p.add_argument("--base", type=int, default=22000, help="first port")
    p.set_defaults(replication_factor=3, ca=None, warmup=0)
    a = p.parse_args()
    os.makedirs(a.results, exist_ok=True)
    print(f"| work | per second | nodes | client | idle | steal | {' | '.join(EVENTS)} | kernel | in the nodes |\n" + "|---" * 11 + "|")
    with tempfile.TemporaryDirectory(prefix="profile-") as work, clusters.Chronik(work, a.base, a.bin) as cluster:
        side_by_side.settle(a, cluster)
        side_by_side.bench(a, cluster.addresses, side_by_side.FILL, 600)
        for name, _, arguments in side_by_side.chronik_bench_rows(a.only):
            measure(a, cluster, name, arguments)


if __name__ == "__main__":
    main()
