#!/usr/bin/env python3
"""How much longer producers wait while the cluster changes.

    waits.py BEFORE DURING    two reports of chronik-bench -o json

With STRICT=1, the p99 during the change may be at most twice that before it. That needs a machine that nothing else delays. In any case, the
p99 of each second may be twice as long plus some slack: in the median, which finds a steady slowdown, and in the mean, which finds a stall.
Exit code 1 if producers waited longer, or if records failed."""
import json
import os
import statistics
import sys

SLACK_MS = {statistics.median: 50, statistics.mean: 150}


def per_second(average, report):
    return average(r["p99Ms"] for r in report["intervals"] if r["records"] and r["phase"] == "measured")


def main(paths):
    before, during = (json.load(open(path)) for path in paths)
    a, b = before["latency"]["p99Ms"], during["latency"]["p99Ms"]
    failed = before["result"]["failed"] + during["result"]["failed"]
    print(f"acks={during['load']['acks']}: p99 {a:.1f} ms before and {b:.1f} ms during the change ({b / a:.1f} times); "
          f"{during['result']['records']} records, {failed} failed")
    slow = os.environ.get("STRICT") == "1" and b > 2 * a
    for average, slack in SLACK_MS.items():
        a, b = per_second(average, before), per_second(average, during)
        print(f"{average.__name__} p99 of a second: {a:.1f} and {b:.1f} ms")
        slow = slow or b > 2 * a + slack
    sys.exit(1 if failed or slow else 0)


if __name__ == "__main__":
    main(sys.argv[1:])
