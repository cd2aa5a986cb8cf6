#!/usr/bin/env python3
"""How much longer producers wait while the cluster changes.

    waits.py BEFORE DURING    two reports of chronik-bench -o json

With STRICT=1, the p99 during the change may be at most twice that before it. That needs a machine that nothing else delays. Otherwise, the
median of the p99 of each second may be twice as long plus SLACK_MS. Exit code 1 if producers waited longer, or if records failed."""
import json
import os
import statistics
import sys

SLACK_MS = 50


def usual(report):
    return statistics.median(r["p99Ms"] for r in report["intervals"] if r["records"] and r["phase"] == "measured")


def main(paths):
    before, during = (json.load(open(path)) for path in paths)
    a, b = before["latency"]["p99Ms"], during["latency"]["p99Ms"]
    failed = before["result"]["failed"] + during["result"]["failed"]
    print(f"acks={during['load']['acks']}: p99 {a:.1f} ms before and {b:.1f} ms during the change ({b / a:.1f} times), in the median second "
          f"{usual(before):.1f} and {usual(during):.1f} ms; {during['result']['records']} records, {failed} failed")
    slow = b > 2 * a if os.environ.get("STRICT") == "1" else usual(during) > 2 * usual(before) + SLACK_MS
    sys.exit(1 if failed or slow else 0)


if __name__ == "__main__":
    main(sys.argv[1:])
