#!/usr/bin/env python3
"""Measures clusters with the same work in turn, and writes a table with medians and ratios.

    bench/side-by-side.py                                   starts three nodes of Chronik and of Apache Kafka on this machine
    bench/side-by-side.py NAME=HOST:PORT NAME=HOST:PORT     measures clusters that run already; the first is compared with the others

Each cluster is warmed until its throughput no longer rises, because a JVM needs minutes for that on a slow machine. The order alternates from round
to round. Client and clusters share the machine, so only ratios within one run mean something. KAFKA_HOME is an unpacked release of Kafka; without
it, Maven loads one. The reports of all runs stay in --results, for chronik-bench compare.
"""
import argparse, collections, contextlib, json, os, re, shlex, shutil, signal, statistics, subprocess, sys, tempfile, time

import clusters

BACKLOG = "--topic side-by-side-backlog --messages 500000"  # written once, and read by two rows
COLD = "consume from disk"  # only for clusters that are started here
WORK = [  # name, figure (sum: the p50 of each operation, added), arguments
    ("128 synchronous, keyed, 1 client", "throughput", "--concurrency 128 --keyed"),
    ("128 synchronous, unkeyed, 1 client", "throughput", "--concurrency 128"),
    ("128 synchronous, 3 partitions", "throughput", "--concurrency 128 --partitions 3"),
    ("128 clients", "throughput", "--concurrency 128 --clients 128 --keyed"),
    ("1 synchronous", "p50", "--concurrency 1"),
    ("async 1 KiB", "throughput", "--async"),
    ("async 100 B", "throughput", "--async --message-size 100"),
    ("consume from memory", "throughput", f"--mode consume {BACKLOG}"),
    (COLD, "throughput", f"--mode consume {BACKLOG}"),
    ("end to end at 5,000/s", "p99", "--mode e2e --rate 5000"),
    ("transactions of 10 records, 64 clients", "throughput", "--mode transactions --clients 64"),
    ("kill -9 of a node", "gap", "--mode failover"),  # only for clusters that are started here
    ("alter config, 64-way", "throughput", "--mode metadata --ops alter --concurrency 64 --partitions 3"),
    # The rest creates many partitions. Deleting them keeps Kafka busy for minutes, so they come last.
    ("create topic, one by one", "p50", "--mode metadata --ops create --concurrency 1 --partitions 3"),
    ("create topic and see its leaders on every broker, one by one", "sum", "--mode metadata --ops create,visible --concurrency 1 --partitions 3"),
    ("create topic, 64-way", "throughput", "--mode metadata --ops create --concurrency 64 --partitions 3"),
    ("create topic, 64-way on one connection", "throughput", "--mode metadata --ops create --concurrency 64 --clients 1 --partitions 3"),
    ("128 synchronous, keyed, 1,000 partitions", "throughput", "--concurrency 128 --keyed --partitions 1000 --warmup 10s"),
]
FAILOVER = 25  # seconds of a run in which a node is killed: Kafka may need more than 10 to notice
IDLE_CORES = 0.4  # the clusters together use less when they have nothing to do
DAMAGE = ("lost", "duplicated", "reordered", "corrupt")
TITLES = {"p50": ", p50", "p99": ", p99", "gap": ": longest time without an acknowledgement of a partition"}
BEGIN, END = "<!-- side-by-side: begin, written by make bench-compare -->", "<!-- side-by-side: end -->"


def say(text):
    print(text, file=sys.stderr, flush=True)


def bench(a, address, arguments, seconds, *more):
    """Runs chronik-bench and returns its report, or the reason why there is none."""
    cmd = [f"{a.bin}/chronik-bench", "-b", address, "--duration", f"{seconds}s", "--warmup", "0s" if BACKLOG in arguments else f"{a.warmup}s", "-o", "json", "-q", "--timeout", "60s", *arguments.split(), *more]
    if a.replication_factor:
        cmd += ["--replication-factor", str(a.replication_factor)]
    out = subprocess.run(cmd, capture_output=True, text=True)
    if out.stdout:
        return json.loads(out.stdout), ""
    return None, out.stderr.strip().splitlines()[0] if out.stderr.strip() else f"exit code {out.returncode}"


def flaw(report):
    """Returns why the figures of a run must not be used, or ""."""
    for v in report["verdicts"]:
        if v["bad"] and v["name"] in ("cluster", "failover", "integrity"):
            return v["text"]
    return "" if report["result"]["recordsPerSecond"] else report["result"].get("errors", "nothing was measured")


def warm(a, name, address):
    """Runs a mix of work until three runs in a row have not been faster than the best one before them by 3 %. Returns a sentence about it."""
    rates, begin = [], time.monotonic()
    while time.monotonic() - begin < a.warm:
        if len(rates) > 3 and max(rates[-3:]) < 1.03 * max(rates[:-3]):
            return f"{name} stopped getting faster after {time.monotonic() - begin:.0f} s of load."
        report, why = bench(a, address, "--concurrency 128 --keyed", 10)
        if not report:
            sys.exit(f"{name}: {why}")
        bench(a, address, "--mode metadata --ops create --concurrency 4", 1)
        rates.append(report["result"]["recordsPerSecond"])
        say(f"{name}: warming, {rates[-1]:,.0f}/s")
    return f"**{name} was still getting faster after {a.warm:.0f} s of load**, so its figures may be too low."


def settle(a, cluster):
    """Waits until all nodes are in service, which a topic with a replica on each of them shows."""
    for _ in range(60):
        report, why = bench(a, cluster.addresses, "--messages 1", 1)
        if report:
            return
        time.sleep(1)
    sys.exit(f"{cluster.name}: not all nodes are in service: {why}")


def await_idle(a, own):
    """Waits until the clusters have finished what earlier runs left to do, such as deleting topics, or it would slow down the other one."""
    for _ in range(a.idle):
        before = sum(c.cpu() for c in own)
        time.sleep(1)
        if sum(c.cpu() for c in own) - before < IDLE_CORES:
            return


def kill(a, cluster):
    """Measures a cluster while the node that leads most partitions is killed. Then all nodes are in service again."""
    report, why = bench(a, cluster.addresses, "--mode failover", FAILOVER, "--fault-after", "5s", "--fault", f"kill -9 $(cat {shlex.quote(cluster.work)}/node$CHRONIK_BENCH_NODE.pid)")
    cluster.revive()
    settle(a, cluster)
    return report, why


def value(report, figure):
    if figure == "gap":
        return report["failover"]["gapMs"] if report.get("failover") else 0
    if figure == "throughput":
        return report["result"]["recordsPerSecond"]
    if figure == "sum":
        return sum(o["latency"]["p50Ms"] for o in report.get("operations") or [] if o["latency"])
    return (report.get("latency") or {}).get(figure + "Ms", 0)


def cell(reports, whys, figure, arguments):
    """Returns the median of the usable runs. whys has the reason for each of the others."""
    if not reports:
        return f"**did not finish**: {whys[-1]}"
    v = statistics.median(value(r, figure) for r in reports)
    text = f"{v:,.0f}/s" if figure == "throughput" else f"{v:.2f} ms"
    if figure == "throughput" and "async" not in arguments and "consume" not in arguments:
        text += " (p50 {:.2f}, p99 {:.1f} ms)".format(*(statistics.median(value(r, f) for r in reports) for f in ("p50", "p99")))
    failed = sum(r["result"]["failed"] for r in reports)
    return text + (f" **{failed:,} FAILED**" if failed else "") + (f" **{len(whys)} more did not finish**: {whys[-1]}" if whys else "")


def ratio(a, folder, first, other, figure, medians):
    """Returns the figure of the first cluster divided by that of the other one, with the 95 % interval if there are enough runs. Bold is worse."""
    if not medians[first] or not medians[other]:
        return "-"
    out = subprocess.run([f"{a.bin}/chronik-bench", "compare", f"{folder}/{other}-*.json", f"{folder}/{first}-*.json", "-o", "json"], capture_output=True, text=True)
    metric = next((m for m in json.loads(out.stdout)["metrics"] if m["name"] == {"gap": "longest gap"}.get(figure, figure)), None) if out.stdout else None
    if not metric or "interval" not in metric or json.loads(out.stdout)["basis"] != "runs":
        factor = medians[first] / medians[other]
        return f"**{factor:.2f}**" if (factor < 1) == (figure == "throughput") else f"{factor:.2f}"
    text = f"{1 + metric['change']:.2f}"
    return (f"**{text}**" if metric["verdict"] == "worse" else text) + " ({:.2f} to {:.2f})".format(*(1 + v for v in metric["interval"]))


def sync_times(folder):
    """Returns the p50 and the p99 of overwriting 4 KiB of a file with fdatasync, in ms."""
    times = []
    with tempfile.TemporaryFile(dir=folder) as f:
        os.write(f.fileno(), bytes(1 << 20))
        os.fsync(f.fileno())
        for i in range(500):
            begin = time.perf_counter()
            os.pwrite(f.fileno(), bytes(4096), i % 256 * 4096)
            os.fdatasync(f.fileno())
            times.append((time.perf_counter() - begin) * 1000)
    times.sort()
    return times[250], times[495]


def measure(a, names, rows, own):
    """Measures all rows. It returns the lines of the table, and what was read back."""
    first = names[0][0]
    lines = ["| " + " | ".join(["work"] + [n for n, _ in names] + [f"{first} / {n}" for n, _ in names[1:]]) + " |", "|---|" + "---|" * (2 * len(names) - 1)]
    checked, any_report, backlog = collections.Counter(), {}, False
    for name, figure, arguments in rows:
        folder = os.path.join(a.results, re.sub(r"\W+", "-", name))
        shutil.rmtree(folder, ignore_errors=True)
        os.makedirs(folder)
        reports, whys = {n: [] for n, _ in names}, {n: [] for n, _ in names}
        if BACKLOG in arguments and not backlog:
            backlog = True
            for _, address in names:
                bench(a, address, f"--async --keyed --create-topic {BACKLOG}", 600)
        for i in range(1 if figure == "gap" else 0, a.rounds + 1):
            for n, address in names if i % 2 else reversed(names):
                os.sync()  # or this run would pay for what the previous one left in the page cache
                if name == COLD:
                    own[n].evict()
                if figure == "gap":
                    report, why = kill(a, own[n])
                else:
                    report, why = bench(a, address, arguments if "--mode" in arguments else arguments + " --verify", a.seconds)
                await_idle(a, own.values())
                if report and BACKLOG not in arguments:  # which is read many times, and not compared with what was acknowledged
                    checked.update({k: report["integrity"][k] for k in ("read",) + DAMAGE})
                if why := why or flaw(report):
                    whys[n].append(why)
                if why or i == 0:  # the first round only warms this kind of work
                    continue
                reports[n].append(report)
                any_report[n] = report
                with open(os.path.join(folder, f"{n}-{i}.json"), "w") as f:
                    json.dump(report, f)
        medians = {n: statistics.median([value(r, figure) for r in rs] or [0]) for n, rs in reports.items()}
        cells = [cell(reports[n], whys[n], figure, arguments) for n, _ in names] + [ratio(a, folder, first, n, figure, medians) for n, _ in names[1:]]
        lines.append(f"| {name}{TITLES.get(figure, '')} | " + " | ".join(cells) + " |")
        say(lines[-1])
    for _, address in names if backlog else ():
        subprocess.run([f"{a.bin}/chronikctl", "-b", address, "-q", "topic", "delete", BACKLOG.split()[1], "--yes"], stdout=subprocess.DEVNULL)
    return lines, checked, any_report


def environment(a, names, reports, sync, load, idle):
    e = next(iter(reports.values()))["environment"]
    servers = "; ".join(f"{n}: {reports[n]['environment']['server']}, {reports[n]['environment']['brokers']} nodes" for n, _ in names if n in reports)
    text = [f"`{shlex.join(['bench/side-by-side.py'] + sys.argv[1:])}`. {servers}.",
            f"{e['cpu']}, {e['cores']} cores, {e['memoryBytes'] / 2**30:.1f} GiB, Linux {e['kernel']}, load average {load:.1f} before the start.",
            "Overwriting 4 KiB with fdatasync took {:.2f} ms (p50) and {:.2f} ms (p99).".format(*sync)]
    if idle:
        text.append("The clusters share the machine with the client. While idle they used " + " and ".join(f"{v:.2f} cores ({n})" for n, v in idle.items()) + ".")
    method = f"Medians of {a.rounds} runs" if a.rounds > 1 else "One run"
    test = "Ratios have 95 % confidence intervals" if a.rounds > 3 else "These are too few runs for a significance test"
    text.append(f"{method} of {a.seconds:g} s for each figure. {test}; bold ratios are worse.")
    return text


@contextlib.contextmanager
def running(own):
    """Runs clusters for as long as the block lasts."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    say("starting three nodes each of " + " and ".join(c.name for c in own))
    try:
        for c in own:
            c.start()
        for c in own:
            c.wait()
        yield
    finally:
        for c in own:
            c.stop()


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--only", default="", metavar="REGEXP", help="measure only these rows (--list shows all)")
    p.add_argument("--list", action="store_true", help="list the rows")
    p.add_argument("--rounds", type=int, default=5, help="runs of each row on each cluster; 4 are needed for a significance test")
    p.add_argument("--seconds", type=float, default=5, help="measured time of a run")
    p.add_argument("--warmup", type=float, default=2, help="time before that in each run")
    p.add_argument("--warm", type=float, default=900, help="seconds after which warming a cluster ends in any case; 0 for clusters that are warm")
    p.add_argument("--idle", type=int, default=60, help="seconds to wait at most after each run until the clusters are idle")
    p.add_argument("--write", metavar="FILE", help="replace the table in this document, such as docs/performance.md")
    p.add_argument("--results", default="dist/side-by-side", metavar="DIR", help="where the reports of all runs are kept")
    p.add_argument("--bin", default="bin", help="folder of the binaries")
    p.add_argument("--work", help="folder for the data of both clusters (default: the system's temporary folder)")
    p.add_argument("--base", type=int, default=23000, help="ports: +1 to +23 for Chronik, +101 to +113 for Kafka")
    p.add_argument("--kafka-setting", action="append", default=[], metavar="KEY=VALUE", help="such as log.flush.interval.messages=1, which makes Kafka sync every batch")
    p.add_argument("--replication-factor", type=int, default=0, help="of every topic (default: 3 for clusters started here, else that of the cluster)")
    p.add_argument("clusters", nargs="*", metavar="NAME=HOST:PORT")
    a = p.parse_args()
    rows = [w for w in WORK if re.search(a.only, w[0])]
    if a.list or not rows:
        print("\n".join(w[0] for w in WORK))
        sys.exit(0 if a.list else f"--only {a.only}: no row matches; all rows are above")
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory(prefix="side-by-side-", dir=a.work) as work:
        if a.clusters:
            compare(a, [tuple(c.split("=", 1)) for c in a.clusters], rows, sync_times(work), load)
            return
        a.replication_factor = a.replication_factor or 3
        sync = sync_times(work)
        own = [clusters.Chronik(work, a.base, a.bin), clusters.Kafka(work, a.base + 100, a.kafka_setting)]
        with running(own):
            compare(a, [(c.name, c.addresses) for c in own], rows, sync, load, own)


def compare(a, names, rows, sync, load, own=()):
    for c in own:
        settle(a, c)
    warmed = [warm(a, n, address) for n, address in names if a.warm]
    before = [c.cpu() for c in own]
    time.sleep(5 if own else 0)
    idle = {c.name: (c.cpu() - b) / 5 for c, b in zip(own, before)}
    if not own:
        rows = [r for r in rows if r[1] != "gap" and r[0] != COLD]
    lines, checked, reports = measure(a, names, rows, {c.name: c for c in own})
    if not reports:
        sys.exit("nothing was measured")
    result = "{:,} acknowledged records were read back: ".format(checked["read"]) + ", ".join(f"{k} {checked[k]:,}" for k in DAMAGE) + "."
    text = "\n".join(environment(a, names, reports, sync, load, idle) + warmed) + "\n\n" + "\n".join(lines) + "\n\n" + result + "\n"
    if not a.write or a.only:  # some rows must not replace the whole table
        print(text)
        return
    with open(a.write) as f:
        document = f.read()
    head, found, rest = document.partition(BEGIN)
    _, ended, tail = rest.partition(END)
    if not found or not ended:
        sys.exit(f"{a.write} has no lines {BEGIN} and {END}; the table is:\n{text}")
    with open(a.write, "w") as f:
        f.write(f"{head}{BEGIN}\n{text}{END}{tail}")


if __name__ == "__main__":
    main()
