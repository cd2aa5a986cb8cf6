#!/usr/bin/env python3
"""Measures clusters with the same work in turn, and writes tables with medians and ratios.

    bench/side-by-side.py                                   starts three nodes of Chronik and of Apache Kafka on this machine
    bench/side-by-side.py NAME=HOST:PORT NAME=HOST:PORT     measures clusters that run already; the first is compared with the others

Each cluster is warmed until its throughput no longer rises, because a JVM needs minutes for that on a slow machine. The order alternates from round
to round. Client and clusters share the machine, so only ratios within one run mean something. KAFKA_HOME is an unpacked release of Kafka; without
it, Maven loads one. The reports of all runs stay in --results, for chronik-bench compare.
"""
import argparse, collections, contextlib, itertools, json, os, re, shlex, shutil, signal, statistics, subprocess, sys, tempfile, time

import clusters, counts, disk, java_producer, python_topics

BACKLOG = "--topic side-by-side-backlog"  # written once, and read by several rows
FILL = f"{BACKLOG} --messages 500000 --async --keyed --create-topic"
TOPIC = "side-by-side"  # of the runs whose topic this script deletes
# These rows are measured in ways of their own.
BULK = "async 1 KiB"
JAVA = "Java producer, default settings"
PYTHON = "kafka-python, a record to each of 1,000 new topics"
COLD = "consume from disk"  # only for clusters that are started here
WORK = [  # name, figure (sum: the p50 of each operation, added), arguments of chronik-bench
    ("128 synchronous, keyed, 1 client", "throughput", "--concurrency 128 --keyed"),
    ("128 synchronous, unkeyed, 1 client", "throughput", "--concurrency 128"),
    ("128 synchronous, 3 partitions", "throughput", "--concurrency 128 --partitions 3"),
    ("128 clients", "throughput", "--concurrency 128 --clients 128 --keyed"),
    ("1 synchronous", "p50", "--concurrency 1"),
    (BULK, "throughput", "--async"),
    (JAVA, "throughput", None),
    ("async 100 B", "throughput", "--async --message-size 100"),
    ("consume from memory", "throughput", f"--mode consume {BACKLOG}"),
    ("16 consumers of one topic", "throughput", f"--mode consume {BACKLOG} --fan-out --clients 16"),
    (COLD, "throughput", f"--mode consume {BACKLOG} --messages 500000"),
    ("end to end at 5,000/s", "p99", "--mode e2e --rate 5000"),
    ("transactions of 10 records, 64 clients", "throughput", "--mode transactions --clients 64"),
    ("kill -9 of a node", "gap", "--mode failover"),  # only for clusters that are started here
    ("alter config, 64-way", "throughput", "--mode metadata --ops alter --concurrency 64 --partitions 3"),
    ("alter config, 64-way, forwarded", "throughput", counts.FORWARDED),
    ("alter config, 100 topics a request", "throughput", "--mode metadata --ops alter --concurrency 8 --alter-topics 100"),
    # The rest creates many partitions. Deleting them keeps Kafka busy for minutes, so they come last.
    ("create topic, one by one", "p50", "--mode metadata --ops create --concurrency 1 --partitions 3"),
    ("create topic and see its leaders on every broker, one by one", "sum", "--mode metadata --ops create,visible --concurrency 1 --partitions 3"),
    ("create topic, 64-way", "throughput", "--mode metadata --ops create --concurrency 64 --partitions 3"),
    ("create topic, 64-way on one connection", "throughput", "--mode metadata --ops create --concurrency 64 --clients 1 --partitions 3"),
    ("128 synchronous, keyed, 1,000 partitions", "throughput", "--concurrency 128 --keyed --partitions 1000 --warmup 10s"),
    (PYTHON, "time", None),
]
MAIN = re.compile(r"128 synchronous, (keyed, 1 client|3 partitions)|async 1 KiB|Java|consume from memory|16 consumers|alter config|kafka-python")
TABLES = {"main": [w for w in WORK if MAIN.match(w[0])], "more": [w for w in WORK if not MAIN.match(w[0])]}  # in the order of the document
CPU = "nodes' CPU per record", "{:.2f} µs", counts.cpu_microseconds
COUNTS = {  # the rows below a row, for clusters that are started here: title, format, function
    BULK: [("memory of a node afterwards", "{:,.0f} MiB", counts.memory_mib), ("disk bytes per record byte and replica", "{:.2f}", counts.disk_bytes)],
    "consume from memory": [CPU],
    "16 consumers of one topic": [CPU],
    "alter config, 64-way, forwarded": [("read and write calls per change", "{:.1f}", counts.calls)],
}
FAILOVER = 25  # seconds of a run in which a node is killed: Kafka may need more than 10 to notice
IDLE_CORES = 0.4  # the clusters together use less when they have nothing to do
IDLE_DISK = 0.1  # share of the time in which their disk is busy then
FIRST_ROUND = 3  # seconds of the runs that only warm a kind of work
DISK_RUN = 4  # seconds for which the disk alone is measured
# Otherwise Kafka deletes the files of a run a minute later, during a run of the other cluster.
KAFKA_SETTINGS = ["log.segment.delete.delay.ms=1000"]
NOTHING = "nothing was measured"
DAMAGE = ("lost", "duplicated", "reordered", "corrupt")
TITLES = {"p50": ", p50", "p99": ", p99", "gap": ": longest time without an acknowledgement of a partition"}
BEGIN, END = "<!-- side-by-side: begin, written by make bench-compare -->", "<!-- side-by-side: end -->"


def say(text):
    print(text, file=sys.stderr, flush=True)


def bench(a, address, arguments, seconds, *more):
    """Runs chronik-bench and returns its report, or the reason why there is none."""
    cmd = [f"{a.bin}/chronik-bench", "-b", address, "--duration", f"{seconds}s", "--warmup", "0s" if "--messages" in arguments else f"{a.warmup}s", "-o", "json", "-q", "--timeout", "60s", *arguments.split(), *more]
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
    return "" if report["result"]["recordsPerSecond"] else report["result"].get("errors", NOTHING)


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


def chronik_bench_rows(only):
    """Returns the rows of chronik-bench that match a regular expression and kill no node."""
    return [(name, figure, arguments) for name, figure, arguments in WORK if re.search(only, name) and arguments and figure != "gap"]


def settle(a, cluster):
    """Waits until all nodes are in service, which a topic with a replica on each of them shows."""
    for _ in range(60):
        report, why = bench(a, cluster.addresses, "--messages 1", 1)
        if report:
            return
        time.sleep(1)
    sys.exit(f"{cluster.name}: not all nodes are in service: {why}")


def await_idle(a, own, most_bytes=None):
    """Waits until the clusters and their disk have finished what earlier runs left to do, such as deleting topics, or it would slow down the
    next run. most_bytes is the size to which their segments must shrink."""
    for _ in range(a.idle if own else 0):
        deleted = most_bytes is None or sum(c.segment_bytes() for c in own) <= most_bytes
        cpu, busy = sum(c.cpu() for c in own), disk.busy_seconds(own[0].work)
        time.sleep(1)
        if deleted and sum(c.cpu() for c in own) - cpu < IDLE_CORES and disk.busy_seconds(own[0].work) - busy < IDLE_DISK:
            return


def ctl(a, address, *arguments):
    clusters.output([f"{a.bin}/chronikctl", "-b", address, "-q", "--timeout", "60s", *arguments])


@contextlib.contextmanager
def topic(a, address):
    """Creates a topic for a block, and returns its name."""
    name = f"{TOPIC}-{os.urandom(4).hex()}"
    report, why = bench(a, address, f"--topic {name} --create-topic --messages 1", 10)
    if not report:
        sys.exit(f"{address}: {why}")
    try:
        yield name
    finally:
        ctl(a, address, "topic", "delete", name, "--now", "--yes")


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
        return report["result"]["recordsPerSecond"] * report["load"].get("alterTopics", 1)
    if figure == "sum":
        return sum(o["latency"]["p50Ms"] for o in report.get("operations") or [] if o["latency"])
    return (report.get("latency") or {}).get(figure + "Ms", 0)


def cell(reports, whys, figure, arguments):
    """Returns the median of the usable runs. whys has the reason for each of the others."""
    if not reports:
        return f"**did not finish**: {whys[-1]}"
    v = statistics.median(value(r, figure) for r in reports)
    text = f"{v:,.0f}/s" if figure == "throughput" else f"{v:.2f} ms"
    if figure == "throughput" and arguments and not re.search("async|consume|alter-topics", arguments):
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


def counted(a, name, address, cluster, arguments, seconds):
    """Runs chronik-bench, and adds the counts of the row to its report."""
    before = cluster and counts.Usage.of(cluster)
    report, why = bench(a, address, arguments if "--mode" in arguments else arguments + " --verify", seconds)
    if cluster and report and not flaw(report):
        report["counts"] = {title: count(cluster, before, report) for title, _, count in COUNTS.get(name, ())}
    return report, why


def run(a, row, address, cluster, seconds):
    """Returns the report of one run, or the reason why there is none. cluster is None unless it was started here."""
    name, figure, arguments = row
    if figure == "gap":
        return kill(a, cluster)
    if name == JAVA:
        with topic(a, address) as own:
            rate, why = java_producer.measure(address, own, seconds)
        return (None if why else {"load": {}, "result": {"recordsPerSecond": rate, "failed": 0}, "verdicts": []}), why
    if name == BULK:
        with topic(a, address) as own:
            return counted(a, name, address, cluster, f"{arguments} --topic {own}", seconds)
    if name == COLD:
        cluster.evict()
    return counted(a, name, address, cluster, arguments, seconds)


def line(*cells):
    text = "| " + " | ".join(cells) + " |"
    say(text)
    return text


def count_lines(name, reports, disk_rates):
    """Returns the lines below that of a row. reports has a list for each cluster."""

    def medians(title, form, count):
        values = [statistics.median([count(r) for r in some] or [0]) for some in reports]
        ratios = [f"{values[0] / v:.2f}" if values[0] and v else "-" for v in values[1:]]
        return line(f"↳ {title}", *(form.format(v) if v else "-" for v in values), *ratios)

    lines = [medians(title, form, lambda r: r["counts"][title]) for title, form, _ in COUNTS.get(name, ())]
    if disk_rates:
        rate = statistics.median(disk_rates)
        lines.append(medians(f"share of the {rate / 1e6:,.0f} MB/s that the disk syncs", "{:.0%}", lambda r: r["result"]["mibPerSecond"] * 2**20 * r["load"]["replicas"] / rate))
    return lines


def measure_row(a, names, row, own, checked, any_report):
    """Measures a row on all clusters in turn, and returns its lines. It adds what was read back to checked."""
    name, figure, arguments = row
    folder = os.path.join(a.results, re.sub(r"\W+", "-", name))
    shutil.rmtree(folder, ignore_errors=True)
    os.makedirs(folder)
    reports, whys, disk_rates, all_own = {n: [] for n, _ in names}, {n: [] for n, _ in names}, [], list(own.values())
    seconds = a.bulk_seconds if name == BULK else a.seconds
    for i in range(1 if figure == "gap" or name == JAVA else 0, a.rounds + 1):  # the first round only warms this kind of work
        for n, address in names if i % 2 else reversed(names):
            os.sync()  # or this run would pay for what the previous one left in the page cache
            size = sum(c.segment_bytes() for c in all_own)
            report, why = run(a, row, address, own.get(n), seconds if i else min(seconds, FIRST_ROUND))
            await_idle(a, all_own, size + (256 << 20))
            if report and arguments and BACKLOG not in arguments:  # which is read many times, and not compared with what was acknowledged
                checked.update({k: report["integrity"][k] for k in ("read",) + DAMAGE})
            why = why or flaw(report)
            if why and (i or why != NOTHING):  # the first round may be too short for a cold cluster
                whys[n].append(why)
            if why or i == 0:
                continue
            reports[n].append(report)
            if arguments:
                any_report[n] = report
            with open(os.path.join(folder, f"{n}-{i}.json"), "w") as f:
                json.dump(report, f)
        if name == BULK and own and i:
            disk_rates.append(disk.sync_rate(all_own[0].work, min(seconds, DISK_RUN)))
            await_idle(a, all_own)
    medians = {n: statistics.median([value(r, figure) for r in rs] or [0]) for n, rs in reports.items()}
    cells = [cell(reports[n], whys[n], figure, arguments) for n, _ in names] + [ratio(a, folder, names[0][0], n, figure, medians) for n, _ in names[1:]]
    return [line(name + TITLES.get(figure, ""), *cells)] + (count_lines(name, reports.values(), disk_rates) if own else [])


def measure_python(a, names):
    """Returns the line of the row PYTHON. It takes minutes, which are mostly the client's, so it runs once, and only on the first cluster."""
    address = names[0][1]
    result = python_topics.measure(address, 1000)
    text = line(PYTHON, str(result or "**did not finish**"), *["-"] * (2 * len(names) - 2))
    if result:
        ctl(a, address, "topic", "delete", *result.topics, "--now", "--yes")
    return text


def measure(a, names, rows, own):
    """Measures rows. It returns the lines of the table, what was read back, and a report of each cluster."""
    first = names[0][0]
    lines = ["| " + " | ".join(["work"] + [n for n, _ in names] + [f"{first} / {n}" for n, _ in names[1:]]) + " |", "|---|" + "---|" * (2 * len(names) - 1)]
    checked, any_report = collections.Counter(), {}
    for reads, some in itertools.groupby(rows, lambda row: BACKLOG in (row[2] or "")):
        for _, address in names if reads else ():
            bench(a, address, FILL, 600)
        await_idle(a, list(own.values()) if reads else ())
        for row in some:
            lines += [measure_python(a, names)] if row[0] == PYTHON else measure_row(a, names, row, own, checked, any_report)
        for _, address in names if reads else ():
            ctl(a, address, "topic", "delete", BACKLOG.split()[1], "--now", "--yes")
    return lines, checked, any_report


def environment(a, names, reports, sync, load, idle, rows):
    if not reports:  # chronik-bench describes the machine, and has not run
        return []
    e = next(iter(reports.values()))["environment"]
    servers = "; ".join(f"{n}: {reports[n]['environment']['server']}, {reports[n]['environment']['brokers']} nodes" for n, _ in names if n in reports)
    text = [f"`{shlex.join(['bench/side-by-side.py'] + sys.argv[1:])}`. {servers}.",
            f"{e['cpu']}, {e['cores']} cores, {e['memoryBytes'] / 2**30:.1f} GiB, Linux {e['kernel']}, load average {load:.1f} before the start.",
            "Overwriting 4 KiB with fdatasync took {:.2f} ms (p50) and {:.2f} ms (p99).".format(*sync)]
    if idle:
        text.append("The clusters share the machine with the client. While idle they used " + " and ".join(f"{v:.2f} cores ({n})" for n, v in idle.items()) + ".")
    method = f"Medians of {a.rounds} runs" if a.rounds > 1 else "One run"
    test = "Ratios have 95 % confidence intervals" if a.rounds > 3 else "These are too few runs for a significance test"
    bulk = f" ({BULK}: {a.bulk_seconds:g} s)" if any(row[0] == BULK for row in rows) else ""
    text.append(f"{method} of {a.seconds:g} s{bulk} for each figure. {test}; bold ratios are worse.")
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
    p.add_argument("--table", choices=TABLES, help="measure only this table")
    p.add_argument("--list", action="store_true", help="list the rows")
    p.add_argument("--rounds", type=int, default=5, help="runs of each row on each cluster; 4 are needed for a significance test")
    p.add_argument("--seconds", type=float, default=10, help="measured time of a run")
    p.add_argument("--bulk-seconds", type=float, help=f"that of the row {BULK}, which needs up to 0.5 GB of disk for each second (default: three times --seconds)")
    p.add_argument("--warmup", type=float, default=2, help="time before that in each run")
    p.add_argument("--warm", type=float, default=900, help="seconds after which warming a cluster ends in any case; 0 for clusters that are warm")
    p.add_argument("--idle", type=int, default=60, help="seconds to wait at most after each run until the clusters are idle")
    p.add_argument("--write", metavar="FILE", help="replace the tables that were measured in this document, such as docs/reference/performance.md")
    p.add_argument("--results", default="dist/side-by-side", metavar="DIR", help="where the reports of all runs are kept")
    p.add_argument("--bin", default="bin", help="folder of the binaries")
    p.add_argument("--work", help="folder for the data of both clusters (default: the system's temporary folder)")
    p.add_argument("--base", type=int, default=23000, help="ports: +1 to +23 for Chronik, +101 to +113 for Kafka")
    p.add_argument("--kafka-setting", action="append", default=[], metavar="KEY=VALUE", help="such as log.flush.interval.messages=1, which makes Kafka sync every batch")
    p.add_argument("--replication-factor", type=int, default=0, help="of every topic (default: 3 for clusters started here, else that of the cluster)")
    p.add_argument("clusters", nargs="*", metavar="NAME=HOST:PORT")
    a = p.parse_args()
    a.bulk_seconds = a.bulk_seconds or 3 * a.seconds
    tables = {table: [w for w in rows if re.search(a.only, w[0])] for table, rows in TABLES.items() if a.table in (None, table)}
    if a.list or not any(tables.values()):
        print("\n".join(f"{table}: {w[0]}" for table, rows in TABLES.items() for w in rows))
        sys.exit(0 if a.list else f"--only {a.only}: no row matches; all rows are above")
    if any(w[0] == PYTHON for rows in tables.values() for w in rows):
        python_topics.install()  # fails now instead of at the end
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory(prefix="side-by-side-", dir=a.work) as work:
        if a.clusters:
            compare(a, [tuple(c.split("=", 1)) for c in a.clusters], tables, sync_times(work), load)
            return
        a.replication_factor = a.replication_factor or 3
        sync = sync_times(work)
        own = [clusters.Chronik(work, a.base, a.bin), clusters.Kafka(work, a.base + 100, KAFKA_SETTINGS + a.kafka_setting)]
        with running(own):
            compare(a, [(c.name, c.addresses) for c in own], tables, sync, load, own)


def compare(a, names, tables, sync, load, own=()):
    for c in own:
        settle(a, c)
    warmed = [warm(a, n, address) for n, address in names if a.warm]
    before = [c.cpu() for c in own]
    time.sleep(5 if own else 0)
    idle = {c.name: (c.cpu() - b) / 5 for c, b in zip(own, before)}
    for table, rows in tables.items():
        rows = [r for r in rows if own or r[1] != "gap" and r[0] != COLD]
        if not rows:
            continue
        lines, checked, reports = measure(a, names, rows, {c.name: c for c in own})
        if not reports and any(arguments for _, _, arguments in rows):
            sys.exit(NOTHING)
        result = "{:,} acknowledged records were read back: ".format(checked["read"]) + ", ".join(f"{k} {checked[k]:,}" for k in DAMAGE) + "."
        text = "\n".join(environment(a, names, reports, sync, load, idle, rows) + warmed) + "\n\n" + "\n".join(lines) + "\n\n" + result + "\n"
        if a.write and not a.only:  # some rows must not replace the whole table
            write(a.write, table, text)
        else:
            print(text)


def write(path, table, text):
    """Replaces a table in a document, which has each of TABLES between BEGIN and END."""
    with open(path) as f:
        document = f.read()
    places = list(re.finditer(f"{re.escape(BEGIN)}\n(.*?){re.escape(END)}", document, re.DOTALL))
    if len(places) != len(TABLES):
        sys.exit(f"{path} must have the lines {BEGIN} and {END} {len(TABLES)} times; the table is:\n{text}")
    start, end = places[list(TABLES).index(table)].span(1)
    with open(path, "w") as f:
        f.write(document[:start] + text + document[end:])


if __name__ == "__main__":
    main()
