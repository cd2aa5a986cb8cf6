#!/usr/bin/env python3
"""Measures clusters with the same work in turn, and writes a table with medians and ratios.

    bench/side-by-side.py                                   starts three nodes of Chronik and of Apache Kafka on this machine
    bench/side-by-side.py NAME=HOST:PORT NAME=HOST:PORT     measures clusters that run already; the first is compared with the others

Each cluster is warmed until its throughput no longer rises, because a JVM needs minutes for that on a slow machine. The order alternates from round
to round. Client and clusters share the machine, so only ratios within one run mean something. KAFKA_HOME is an unpacked release of Kafka; without
it, Maven loads one. The reports of all runs stay in --results, for chronik-bench compare.

A round in which either run was disturbed (quiet.py) is discarded and replaced. Each row is saved when it is complete: --only with --append measures
rows again, and --report writes the table without measuring. A run that is interrupted writes the rows that it has. The exit code is 1 then,
and if a row has a failure or no undisturbed round.
"""
import argparse, collections, contextlib, copy, itertools, json, math, os, re, shlex, shutil, signal, statistics, subprocess, sys, tempfile, time, traceback

import clusters, compaction, counts, disk, intervals, java_producer, method, python_topics, quiet

Row = tuple[str, str, str | None]  # see TABLE
Outcome = tuple[counts.Report | None, str]  # a report, or the reason why there is none

BACKLOG = "--topic side-by-side-backlog"  # written once, and read by several rows
FILL = f"{BACKLOG} --messages 500000 --async --keyed --create-topic"
TOPIC = "side-by-side"  # of the runs whose topic this script deletes
# These rows are measured in ways of their own.
BULK = "async 1 KiB"
BESIDE = "1,000 records/s beside a bulk writer"
BESIDE_MANY = "1,000 records/s beside 100 bulk connections"
BESIDE_ACKS_1 = "1,000 records/s beside a bulk writer with acks=1"
WRITERS = {BESIDE: "--async", BESIDE_MANY: "--async --clients 100", BESIDE_ACKS_1: "--async --acks 1"}
JAVA = "Java producer, default settings"
PYTHON = "kafka-python, 1,000 new topics: waiting for Metadata"  # minutes on Kafka, so only for the first cluster
COLD = "consume from disk"
TLS = "consume from memory over TLS"
COMPACTION = "compaction of a million records"
IDLE = "context switches of an idle node"
KILL = "kill -9 of a node"
MAIN = "128 synchronous, 3 partitions"
MAIN_LOAD = "--concurrency 128 --message-size 1024 --acks all --partitions 3"
MAIN_COMMAND = f"chronik-bench {MAIN_LOAD} --duration 30s"
ALTER = "setting changes, 128 outstanding"
ALTER_64 = "setting changes, 64-way"
ONLY_OWN = (COLD, TLS, COMPACTION, IDLE, KILL)  # for clusters that are started here
SLOW = (IDLE, KILL, PYTHON)  # a third of the rounds, and no first round
NO_RATIO = (ALTER, ALTER_64)  # each broker of Kafka forwards changes over one connection, one at a time, however many clients it has
TABLE = [  # name, figure (sum: the p50 of each operation, added), arguments of chronik-bench
    (IDLE, "switches", None),  # first, while the nodes have no topics
    (MAIN, "throughput", MAIN_LOAD),
    ("128 synchronous, 3 partitions, acks=1", "throughput", "--concurrency 128 --partitions 3 --acks 1"),
    ("1 synchronous", "p50", "--concurrency 1"),
    ("end to end at 5,000/s", "p99", "--mode e2e --rate 5000"),
    ("transactions of 10 records, 64 clients", "throughput", "--mode transactions --clients 64"),
    (BULK, "throughput", "--async"),
    ("async 1 KiB, acks=1", "throughput", "--async --acks 1"),
    ("async, 100 partitions, batches of 16 KiB", "throughput", "--async --partitions 100 --batch-bytes 16384 --warmup 4s"),  # Kafka needs seconds for new partitions
    ("async JSON, lz4", "throughput", "--async --payload json --compression lz4"),
    ("async JSON, zstd", "throughput", "--async --payload json --compression zstd"),
    (BESIDE, "p50", "--rate 1000"),
    (JAVA, "throughput", None),
    ("consume from memory", "throughput", f"--mode consume {BACKLOG}"),
    (TLS, "throughput", f"--mode consume {BACKLOG}"),
    (COLD, "throughput", f"--mode consume {BACKLOG} --messages 500000"),
    (COMPACTION, "seconds", None),
    (ALTER, "throughput", "--mode metadata --ops alter --concurrency 128 --partitions 3"),
    # Deleting many partitions keeps Kafka busy, and a killed JVM is cold, so these come last.
    ("create topic, one by one", "p50", "--mode metadata --ops create --concurrency 1 --partitions 3"),
    (KILL, "gap", "--mode failover"),
    (PYTHON, "seconds", None),
]
MORE = [  # only with --only. Kafka serves each connection in turn, so rows with many requests on few connections say little about it.
    ("128 synchronous, keyed, 1 client", "throughput", "--concurrency 128 --keyed"),
    ("128 synchronous, unkeyed, 1 client", "throughput", "--concurrency 128"),
    ("128 clients", "throughput", "--concurrency 128 --clients 128 --keyed"),
    (BESIDE_MANY, "p50", "--rate 1000"),
    (BESIDE_ACKS_1, "p50", "--rate 1000"),
    ("async 100 B", "throughput", "--async --message-size 100"),
    ("16 consumers of one topic", "throughput", f"--mode consume {BACKLOG} --fan-out --clients 16"),
    (ALTER_64, "throughput", "--mode metadata --ops alter --concurrency 64 --partitions 3"),
    ("alter config, 64-way, forwarded", "throughput", counts.FORWARDED),
    ("alter config, 100 topics a request", "throughput", "--mode metadata --ops alter --concurrency 8 --alter-topics 100"),
    ("create topic and see its leaders on every broker, one by one", "sum", "--mode metadata --ops create,visible --concurrency 1 --partitions 3"),
    ("create topic, 64-way", "throughput", "--mode metadata --ops create --concurrency 64 --partitions 3"),
    ("create topic, 64-way on one connection", "throughput", "--mode metadata --ops create --concurrency 64 --clients 1 --partitions 3"),
    ("128 synchronous, keyed, 1,000 partitions", "throughput", "--concurrency 128 --keyed --partitions 1000 --warmup 10s"),
]
WORK = TABLE + MORE
CPU = "nodes' CPU per record", "{:.2f} µs", counts.cpu_microseconds
MEANWHILE = [
    ("p99", "{:.2f} ms", lambda _, __, report: value(report, "p99")),
    ("the bulk writer meanwhile", "{:,.0f}/s", lambda _, __, report: report["bulk"]),
]
COUNTS = {  # the rows below a row, for clusters that are started here: title, format, function
    MAIN: [CPU],
    BULK: [("memory of a node afterwards", "{:,.0f} MiB", counts.memory_mib), ("disk bytes per record byte and replica", "{:.2f}", counts.disk_bytes)],
    **dict.fromkeys(WRITERS, MEANWHILE),
    "consume from memory": [CPU],
    TLS: [CPU],
    "16 consumers of one topic": [CPU],
    "alter config, 64-way, forwarded": [("read and write calls per change", "{:.1f}", counts.calls)],
}
FORMATS = {"throughput": "{:,.0f}/s", "switches": "{:,.0f}/s", "seconds": "{:.1f} s", "gap": "{:,.0f} ms"}  # the others are latencies
FAILOVER = {"Chronik": 7, "Kafka": 18}  # seconds of a run in which a node is killed after 2: Kafka may need more than 10 to notice
IDLE_STEP = 0.5  # seconds for which the clusters must be idle
IDLE_CORES = 0.4  # the clusters together use less when they have nothing to do
IDLE_DISK = 0.1  # share of the time in which their disk is busy then
FIRST_ROUND = 2  # seconds of the runs that only warm a kind of work
BULK_LEAD = 1.5  # seconds for which a bulk writer runs before the producer beside it starts
BULK_SPARE = 60  # seconds that it may run longer than planned, until that producer has ended
DISK_RUN = 2  # seconds for which the disk alone is measured
REPLICAS = 3  # the default of both clusters that are started here
KAFKA_SETTINGS = [
    "log.segment.delete.delay.ms=1000",  # or it deletes the files of a run a minute later, during another one
    f"default.replication.factor={REPLICAS}",  # for MAIN_COMMAND
]
TLS_WARM_RUNS = 10  # of 4 s, at most: a JVM encrypts slowly until it has compiled its ciphers
TLS_PORTS = 200  # added to --base for the Chronik of that row
SHARES = {MAIN: 2.5, TLS: 2, IDLE: 0.3}  # of --minutes; every other row has 1
CHRONIK_WARM = 10  # seconds of warming at most for a Chronik that is started here: it only has to fill its write-ahead log
NOTHING = "nothing was measured"
TITLES = {"p50": ", p50", "p99": ", p99", "gap": ": longest time without an acknowledgement of a partition"}
BEGIN, END = "<!-- side-by-side: begin, written by make bench-compare -->", "<!-- side-by-side: end -->"


def say(text):
    print(text, file=sys.stderr, flush=True)


def command(a: argparse.Namespace, address: str, arguments: str, seconds: float, *more: str) -> list[str]:
    """Returns the command line of chronik-bench."""
    warmup = "0s" if "--messages" in arguments else f"{a.warmup}s"
    words = [f"{a.bin}/chronik-bench", "-b", address, "--duration", f"{seconds}s", "--warmup", warmup]
    words += ["-o", "json", "-q", "--timeout", "60s", *arguments.split(), *more]
    if a.ca:
        words += ["--ca", a.ca]
    if a.replication_factor:
        words += ["--replication-factor", str(a.replication_factor)]
    return words


def outcome(stdout: str, stderr: str, code: int) -> Outcome:
    """Returns the report that chronik-bench has printed, or the reason why there is none."""
    if stdout:
        return json.loads(stdout), ""
    return None, stderr.strip().splitlines()[0] if stderr.strip() else f"exit code {code}"


def bench(a, address, arguments, seconds, *more):
    """Runs chronik-bench and returns its report, or the reason why there is none."""
    out = subprocess.run(command(a, address, arguments, seconds, *more), capture_output=True, text=True)
    return outcome(out.stdout, out.stderr, out.returncode)


def main_row(a: argparse.Namespace, address: str, own: bool) -> Outcome:
    """Runs MAIN_COMMAND as users type it: with its own warm-up, and without reading back."""
    words = [f"{a.bin}/chronik-bench", *MAIN_COMMAND.split()[1:], "-b", address, "-o", "json"]
    is_default = own and a.replication_factor == REPLICAS
    if a.replication_factor and not is_default:
        words += ["--replication-factor", str(a.replication_factor)]
    out = subprocess.run(words, capture_output=True, text=True)
    report, why = outcome(out.stdout, out.stderr, out.returncode)
    if report and is_default and report["load"]["replicas"] != REPLICAS:
        return None, f"the topic had {report['load']['replicas']} replicas"
    return report, why


def flaw(report):
    """Returns why the figures of a run must not be used, or ""."""
    for v in report["verdicts"]:
        if v["bad"] and v["name"] in ("cluster", "failover", "integrity"):
            return v["text"]
    return "" if report["result"]["recordsPerSecond"] else report["result"].get("errors", NOTHING)


def warm(a, name, address, most):
    """Runs a mix of work until three runs in a row have not been faster than the best one before them by 3 %. Returns a sentence about it."""
    rates, begin = [], time.monotonic()
    others = itertools.cycle(arguments for row, _, arguments in TABLE if arguments and row not in (MAIN, BESIDE, KILL) and BACKLOG not in arguments)
    while time.monotonic() - begin < most:
        if len(rates) > 9 and max(rates[-3:]) < 1.03 * max(rates[:-3]):
            return f"{name} stopped getting faster after {time.monotonic() - begin:.0f} s of load."
        report, why = bench(a, address, "--concurrency 128 --partitions 3", min(8, most))
        if not report:
            say(f"{name}: warming: {why}")  # a cluster that stays broken fails in the rows
            time.sleep(1)
            continue
        bench(a, address, next(others), 1)
        rates.append(report["result"]["recordsPerSecond"])
        say(f"{name}: warming, {rates[-1]:,.0f}/s")
    if most < a.warm:
        return f"{name} was warmed for {time.monotonic() - begin:.0f} s."
    return f"**{name} may still have been getting faster after {most:.0f} s of load**, so its figures may be too low."


def chronik_bench_rows(only):
    """Returns the rows of chronik-bench that match a regular expression, kill no node, and need neither a second client nor TLS."""
    return [(name, figure, arguments) for name, figure, arguments in WORK if re.search(only, name) and arguments and name not in (KILL, TLS, *WRITERS)]


def settle(a, cluster):
    """Waits until all nodes are in service, which a topic with a replica on each of them shows."""
    environment(a, cluster.name, cluster.addresses)


def environment(a: argparse.Namespace, name: str, address: str) -> counts.Report:
    """Returns how chronik-bench describes a cluster, as soon as it can write to a new topic."""
    for _ in range(60):
        report, why = bench(a, address, "--messages 1", 1)
        if report:
            return report["environment"]
        time.sleep(1)
    sys.exit(f"{name}: not all nodes are in service: {why}")


def await_idle(a, own, most_bytes=None):
    """Waits until the clusters and their disk have finished what earlier runs left to do, such as deleting topics, or it would slow down the
    next run. most_bytes is the size to which their segments must shrink."""
    for _ in range(int(a.idle / IDLE_STEP) if own else 0):
        deleted = most_bytes is None or sum(c.segment_bytes() for c in own) <= most_bytes
        cpu, busy = sum(c.cpu() for c in own), disk.busy_seconds(own[0].work)
        time.sleep(IDLE_STEP)
        if deleted and sum(c.cpu() for c in own) - cpu < IDLE_CORES * IDLE_STEP and disk.busy_seconds(own[0].work) - busy < IDLE_DISK * IDLE_STEP:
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
    report, why = bench(a, cluster.addresses, "--mode failover", FAILOVER[cluster.name], "--fault-after", "2s", "--fault", f"kill -9 $(cat {shlex.quote(cluster.work)}/node$CHRONIK_BENCH_NODE.pid)")
    cluster.revive()
    settle(a, cluster)
    return report, why


def value(report, figure):
    if "value" in report:
        return report["value"]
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
    text = FORMATS.get(figure, "{:.2f} ms").format(v)
    if figure == "throughput" and arguments and not re.search("async|consume|alter-topics", arguments):
        text += " (p50 {:.2f}, p99 {:.1f} ms)".format(*(statistics.median(value(r, f) for r in reports) for f in ("p50", "p99")))
    failed = sum(r["result"]["failed"] for r in reports)
    return text + (f" **{failed:,} FAILED**" if failed else "") + (f" **{len(whys)} more did not finish**: {whys[-1]}" if whys else "")


def marked(factor: float, more_is_better: bool) -> str:
    """Returns a ratio, in bold if it is worse than 1."""
    worse = round(factor, 2) < 1 if more_is_better else round(factor, 2) > 1
    return f"**{factor:.2f}**" if worse else f"{factor:.2f}"


def ratio(a, folder, first, other, figure, medians):
    """Returns the figure of the first cluster divided by that of the other one, with the 95 % interval if there are enough runs. Bold is worse."""
    if not medians[first] or not medians[other]:
        return "-"
    out = subprocess.run([f"{a.bin}/chronik-bench", "compare", f"{folder}/{other}-*.json", f"{folder}/{first}-*.json", "-o", "json"], capture_output=True, text=True)
    metric = next((m for m in json.loads(out.stdout)["metrics"] if m["name"] == {"gap": "longest gap"}.get(figure, figure)), None) if out.stdout else None
    if not metric or "interval" not in metric or json.loads(out.stdout)["basis"] != "runs":
        return marked(medians[first] / medians[other], figure == "throughput")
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


def plain(figure, why=""):
    """Returns a figure that is not from chronik-bench in the form of its report."""
    return (None if why else {"value": figure, "result": {"recordsPerSecond": figure, "failed": 0}, "verdicts": []}), why


def beside_bulk(a, address, arguments, writer, seconds):
    """Measures a producer while another one, with the arguments writer, writes as fast as it can. The report
    also has that writer's rate in the producer's measured time, and counts its failed records."""
    with topic(a, address) as small, topic(a, address) as large:
        words = command(a, address, f"{writer} --topic {large} --interval 500ms", seconds + BULK_SPARE)
        with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as bulk:
            try:
                time.sleep(BULK_LEAD)
                report, why = bench(a, address, f"{arguments} --topic {small}", seconds)
            finally:
                bulk.send_signal(signal.SIGINT)
                stdout, stderr = bulk.communicate()
    other, other_why = outcome(stdout, stderr, bulk.returncode)
    if why := why or other_why or flaw(other):
        return None, why
    rate = intervals.rate_during(other, report)
    if not rate:
        return None, "the bulk writer was not writing in the measured time"
    report["result"]["failed"] += other["result"]["failed"]
    return report | {"bulk": rate}, ""


def counted(a, name, address, cluster, arguments, seconds):
    """Runs chronik-bench, and adds the counts of the row to its report."""
    before = cluster and counts.Usage.of(cluster)
    arguments += "" if "--mode" in arguments else " --verify"
    if name == MAIN:
        report, why = main_row(a, address, bool(cluster))
    elif name in WRITERS:
        report, why = beside_bulk(a, address, arguments, WRITERS[name], seconds)
    else:
        report, why = bench(a, address, arguments, seconds)
    if cluster and report and not flaw(report):
        report["counts"] = {title: count(cluster, before, report) for title, _, count in COUNTS.get(name, ())}
    return report, why


def python_row(a, address):
    result = python_topics.measure(address, 1000, backoff_ms=1)
    if not result:
        return None, "the producer failed"
    ctl(a, address, "topic", "delete", *result.topics, "--now", "--yes")
    return plain(result.waiting_seconds)


def run(a, row, address, cluster, seconds):
    """Returns the report of one run, or the reason why there is none. cluster is None unless it was started here."""
    name, _, arguments = row
    if name == KILL:
        return kill(a, cluster)
    if name == IDLE:
        return plain(counts.idle_switches(cluster))
    if name == COMPACTION:
        return plain(compaction.seconds(clusters.Tools(a.bin, cluster), cluster))
    if name == PYTHON:
        return python_row(a, address)
    if name == JAVA:
        with topic(a, address) as own:
            return plain(*java_producer.measure(address, own, seconds))
    if name == BULK:
        with topic(a, address) as own:
            return counted(a, name, address, cluster, f"{arguments} --topic {own}", seconds)
    if name == COLD:
        cluster.evict()
    return counted(a, name, address, cluster, arguments, seconds)


def reason(error):
    """Returns an error as one line that fits into a cell."""
    return " ".join(str(error).replace("|", "/").split())[-200:] or type(error).__name__


def watched(a, row, name, address, own, seconds):
    """Returns the report of a run, why it must not be used, and what disturbed it. A run that fails does not end the script."""
    os.sync()  # or this run would pay for what the previous one left in the page cache
    size, before = sum(c.segment_bytes() for c in own.values()), quiet.Sample.now()
    try:
        report, why = run(a, row, address, own.get(name), seconds)
    except (Exception, SystemExit) as error:
        report, why = None, reason(error)
    after = quiet.Sample.now()
    disturbed = quiet.disturbance(before, after, bool(own))
    if report:
        report["steal"] = quiet.steal(before, after)
    why = why or flaw(report)
    say(f"  {name}: {why or format(value(report, row[1]), ',.2f')}{disturbed and ', disturbed: ' + disturbed}")
    await_idle(a, list(own.values()), size + (256 << 20))
    return report, why and reason(why), disturbed


def count_lines(name, reports):
    """Returns the cells of the lines below that of a row. reports has a list for each cluster."""
    lines = []
    for title, form, _ in COUNTS.get(name, ()):
        values = [statistics.median([r["counts"][title] for r in some] or [0]) for some in reports]
        ratios = [marked(values[0] / v, form.endswith("/s")) if values[0] and v else "-" for v in values[1:]]
        lines.append([f"↳ {title}", *(form.format(v) if v else "-" for v in values), *ratios, ""])
    return lines


def folder_of(a, name):
    return os.path.join(a.results, re.sub(r"\W+", "-", name))


def measure_row(a, names, row, own, spare, until):
    """Measures a row on all clusters in turn, and returns what the table needs of it. until is the end of its share of --minutes."""
    name, figure, arguments = row
    measured = names[:1] if name == PYTHON else names
    whys, checked = {n: [] for n, _ in names}, collections.Counter()

    def pair(i):
        reports, disturbed = {}, False
        for n, address in measured if i % 2 else reversed(measured):
            if i == 0 and n in own and n == "Chronik":  # the first round only warms this kind of work, for a JVM
                continue
            report, why, by = watched(a, row, n, address, own, a.seconds if i else min(a.seconds, FIRST_ROUND))
            disturbed = disturbed or bool(by)
            if report and arguments and BACKLOG not in arguments:  # which is read many times, and not compared with what was acknowledged
                checked.update({k: report["integrity"][k] for k in ("read",) + method.DAMAGE})
            if why and (i or why != NOTHING):  # also of discarded pairs; the first round may be too short for a cold cluster
                whys[n].append(why)
            if not why:
                reports[n] = report
        return reports, disturbed

    if name not in SLOW + (JAVA, COMPACTION, MAIN):  # the load of MAIN has warmed the clusters
        pair(0)
    kept, discarded = quiet.pairs(pair, max(1, a.rounds // 3) if name in SLOW else a.rounds, spare, until)
    reports = {n: [p[n] for p in kept or discarded if n in p] for n, _ in names}
    for n, some in reports.items():
        for i, report in enumerate(some, 1):
            with open(os.path.join(folder_of(a, name), f"{n}-{i}.json"), "w") as f:
                json.dump(report, f)
    medians = {n: statistics.median([value(r, figure) for r in rs] or [0]) for n, rs in reports.items()}
    cells = [cell(reports[n], whys[n], figure, arguments) if (n, address) in measured else "-" for n, address in names]
    cells += ["-" if name in NO_RATIO else ratio(a, folder_of(a, name), names[0][0], n, figure, medians) for n, _ in names[1:]]
    rounds = str(len(kept)) + (f", {len(discarded)} discarded" if discarded else "") if kept else f"**{len(discarded)}, all disturbed**"
    return {"lines": [[name + TITLES.get(figure, ""), *cells, rounds]] + (count_lines(name, reports.values()) if own else []), "checked": checked,
            "steal": max((r["steal"] for rs in reports.values() for r in rs), default=0),
            "discarded": len(discarded), "good": bool(kept) and not any(whys.values()) and not any(r["result"]["failed"] for rs in reports.values() for r in rs)}


def warm_tls(a: argparse.Namespace, address: str, arguments: str) -> bool:
    """Reads until two runs in a row are less than 5 % faster than the best before them, and reports whether that happened."""
    rates = []
    for _ in range(TLS_WARM_RUNS):
        report, _ = bench(a, address, arguments, 4, "--warmup", "0s")
        rates.append(report["result"]["recordsPerSecond"] if report else 0)
        say(f"Kafka: warming TLS, {rates[-1]:,.0f}/s")
        if len(rates) > 3 and max(rates[-2:]) < 1.05 * max(rates[:-2]):
            return True
    return False


def measure_tls(
    a: argparse.Namespace, row: Row, own: dict[str, clusters.Cluster], spare: quiet.Spare, until: float
) -> counts.Report:
    """Is measure_row for the row TLS. The warm Kafka has a second listener for it. Nodes of Chronik that
    have a certificate also use it between them, which would slow down the other rows, so new ones are started."""
    kafka = own["Kafka"]
    secure = copy.copy(a)
    secure.ca = f"{kafka.second_certs}/ca.crt"
    with clusters.Chronik(os.path.dirname(kafka.work), a.base + TLS_PORTS, a.bin, kafka.second_certs) as chronik:
        settle(secure, chronik)
        bench(secure, chronik.addresses, FILL, 600)  # if it fails, so does the row
        is_warm = a.warm and warm_tls(secure, kafka.second_addresses, row[2])
        await_idle(a, [chronik, kafka])
        names = [("Chronik", chronik.addresses), ("Kafka", kafka.second_addresses)]
        result = measure_row(secure, names, row, own | {"Chronik": chronik}, spare, until)
    if not is_warm:
        result["lines"][0][2] += " **may not be warm**"  # the cell of Kafka
    return result


def end_of_share(a: argparse.Namespace, rows: list[Row]) -> float:
    """Returns when the first of the remaining rows has used its share of what is left of --minutes."""
    shares = [SHARES.get(name, 1) for name, _, _ in rows]
    now = time.monotonic()
    return now + (a.deadline - now) * shares[0] / sum(shares)


def measure(a, names, rows, own, setting):
    """Measures rows, and saves each with the setting, which describes machine and method. It reports whether all went well."""
    spare, good = quiet.Spare(a.spare), True
    for reads, some in itertools.groupby(rows, lambda row: BACKLOG in (row[2] or "")):
        for _, address in names if reads else ():
            bench(a, address, FILL, 600)  # if it fails, so do the rows
        await_idle(a, list(own.values()) if reads else ())
        for row in some:
            say(f"{time.strftime('%X')} {row[0]}")
            shutil.rmtree(folder_of(a, row[0]), ignore_errors=True)
            os.makedirs(folder_of(a, row[0]))
            try:
                for c in own.values():
                    c.revive()
                until = end_of_share(a, rows[rows.index(row):])
                if row[0] == TLS:
                    result = measure_tls(a, row, own, spare, until)
                else:
                    result = measure_row(a, names, row, own, spare, until)
            except (Exception, SystemExit) as error:
                result = {"lines": [[row[0], f"**did not finish**: {reason(error)}"]], "checked": {}, "steal": 0, "discarded": 0, "good": False}
            with open(os.path.join(folder_of(a, row[0]), "row"), "w") as f:
                json.dump(result | setting, f)
            say("\n".join(map(line, result["lines"])))
            good = good and result["good"]
        for _, address in names if reads else ():
            try:
                ctl(a, address, "topic", "delete", BACKLOG.split()[1], "--now", "--yes")
            except SystemExit as error:
                say(str(error))
    return good


def describe(a, names, own, sync, warmed):
    """Returns the setting of the rows that are measured now, for method.statement."""
    environments = {n: environment(a, n, address) for n, address in names}
    if own:  # chronik-bench can only guess the release from the APIs
        environments["Kafka"]["server"] = f"Apache Kafka {clusters.kafka_release()}"
    e = environments[names[0][0]]
    return {
        "names": [n for n, _ in names],
        "servers": " and ".join(f"{e['server']} ({e['brokers']} nodes)" for e in environments.values()),
        "machine": f"{e['cpu']}, {e['cores']} cores, {e['memoryBytes'] / 2**30:.1f} GiB, Linux {e['kernel']}",
        "own": bool(own),
        "disk": sync,
        "settings": a.kafka_setting,
        "warmed": warmed,
        "seconds": a.seconds,
        "othersJudged": bool(own) and quiet.sees_everything(),
    }


def line(cells):
    return "| " + " | ".join(cells) + " |"


def table(a, rows):
    """Returns the table of the rows that are saved in --results."""
    saved, lines, main_measured = [], [], False
    for name, figure, _ in sorted(rows, key=lambda row: row[0] == IDLE):
        try:
            with open(os.path.join(folder_of(a, name), "row")) as f:
                saved.append(json.load(f))
        except FileNotFoundError:
            lines.append([name + TITLES.get(figure, ""), "not measured", "not measured"])
            continue
        lines += saved[-1]["lines"]
        main_measured = main_measured or name == MAIN
    names = saved[0]["names"] if saved else ["Chronik", "Kafka"]
    head = ["work", *names, *(f"{names[0]} / {n}" for n in names[1:]), "rounds"]
    text = "\n".join([line(head), "|---" * len(head) + "|", *(line(cells + [""] * (len(head) - len(cells))) for cells in lines)]) + "\n"
    return f"{text}\n{method.statement(saved, MAIN_COMMAND if main_measured else '')}" if saved else text


@contextlib.contextmanager
def running(own):
    """Runs clusters for as long as the block lasts."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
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


def options():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--only", default="", metavar="REGEXP", help="measure only these rows, also some that are not in the table (--list shows all)")
    p.add_argument("--append", action="store_true", help="keep the other rows in --results, and write the whole table")
    p.add_argument("--report", action="store_true", help="measure nothing, and write the table from --results")
    p.add_argument("--list", action="store_true", help="list the rows")
    p.add_argument("--rounds", type=int, default=5, help="runs of each row on each cluster; 4 are needed for a significance test")
    p.add_argument("--seconds", type=float, default=10, help="measured time of a run; bulk rows need up to 0.5 GB of disk for each second")
    p.add_argument("--warmup", type=float, default=2, help="time before that in each run")
    p.add_argument("--warm", type=float, default=900, help="seconds after which warming a cluster ends in any case; 0 for clusters that are warm")
    p.add_argument("--idle", type=int, default=60, help="seconds to wait at most after each run until the clusters are idle")
    p.add_argument("--spare", type=float, default=900, help="seconds in all for rounds that replace disturbed ones")
    p.add_argument("--minutes", type=float, default=math.inf, help="time for the whole run: a row that has used its share gets no further rounds")
    p.add_argument("--write", metavar="FILE", help="replace the table in this document, such as docs/reference/performance.md")
    p.add_argument("--results", default="dist/side-by-side", metavar="DIR", help="where the reports of all runs are kept")
    p.add_argument("--bin", default="bin", help="folder of the binaries")
    p.add_argument("--work", help="folder for the data of both clusters (default: the system's temporary folder)")
    p.add_argument("--base", type=int, default=23000, help="ports: +1 to +23 for Chronik, +101 to +123 for Kafka, +201 to +223 for TLS")
    p.add_argument("--kafka-setting", action="append", default=[], metavar="KEY=VALUE", help="such as log.flush.interval.messages=1, which makes Kafka sync every batch")
    p.add_argument("--replication-factor", type=int, default=0, help="of every topic (default: 3 for clusters started here, else that of the cluster)")
    p.add_argument("clusters", nargs="*", metavar="NAME=HOST:PORT")
    p.set_defaults(ca=None)
    a = p.parse_args()
    a.deadline = time.monotonic() + a.minutes * 60
    if a.rounds < 1 or a.seconds <= 0:
        p.error("--rounds and --seconds must be above 0")
    return a


def main():
    a = options()
    rows = [w for w in (WORK if a.only else TABLE) if re.search(a.only, w[0]) and not (a.clusters and w[0] in ONLY_OWN)]
    if a.list or not rows:
        print("\n".join(w[0] + ("" if w in TABLE else " (not in the table)") for w in WORK))
        sys.exit(0 if a.list else f"--only {a.only}: no row matches; all rows are above")
    try:
        good = a.report or start(a, rows)
    except (KeyboardInterrupt, Exception, SystemExit) as error:
        say(traceback.format_exc() if isinstance(error, Exception) else str(error) or "interrupted")
        good = False
    if not any(os.path.exists(os.path.join(folder_of(a, w[0]), "row")) for w in rows):
        sys.exit(f"{a.results} has none of the rows, so no table is written")
    whole = a.append or a.report or not a.only  # some rows must not replace the whole table
    text = table(a, TABLE if a.append or a.report else rows)
    if a.write and whole:
        write(a.write, text)
    else:
        print(text)
    sys.exit(0 if good else 1)


def start(a, rows):
    """Measures rows, on new clusters unless some are given. It reports whether all went well."""
    for w in rows if a.only or a.append else WORK:  # or a run that is interrupted would write rows of an earlier one
        shutil.rmtree(folder_of(a, w[0]), ignore_errors=True)
    if any(w[0] == PYTHON for w in rows):
        python_topics.install()  # fails now instead of at the end
    with tempfile.TemporaryDirectory(prefix="side-by-side-", dir=a.work) as work:
        os.sync()
        sync = "{:.2f} ms (p50) and {:.2f} ms (p99)".format(*sync_times(work))
        sync += f", and three writers synced {disk.sync_rate(work, DISK_RUN) / 1e6:,.0f} MB/s"
        if a.clusters:
            return compare(a, [tuple(c.split("=", 1)) for c in a.clusters], rows, sync, {})
        a.replication_factor = a.replication_factor or REPLICAS
        certs = clusters.create_certs(a.bin, work)
        kafka = clusters.Kafka(work, a.base + 100, KAFKA_SETTINGS + a.kafka_setting, second_certs=certs)
        own = [clusters.Chronik(work, a.base, a.bin), kafka]
        with running(own):
            return compare(a, [(c.name, c.addresses) for c in own], rows, sync, {c.name: c for c in own})


def compare(a, names, rows, sync, own):
    for c in own.values():
        settle(a, c)
    warmed = [warm(a, n, address, min(a.warm, CHRONIK_WARM) if own and n == "Chronik" else a.warm) for n, address in names if a.warm]
    setting = describe(a, names, own, sync, warmed)
    os.sync()
    await_idle(a, list(own.values()))
    return measure(a, names, rows, own, setting)


def write(path, text):
    """Replaces the table in a document, which has it between BEGIN and END."""
    with open(path) as f:
        document = f.read()
    place = re.search(f"{re.escape(BEGIN)}\n(.*?){re.escape(END)}", document, re.DOTALL)
    if not place:
        sys.exit(f"{path} must have the lines {BEGIN} and {END}; the table is:\n{text}")
    with open(path, "w") as f:
        f.write(document[:place.start(1)] + text + document[place.end(1):])


if __name__ == "__main__":
    main()
