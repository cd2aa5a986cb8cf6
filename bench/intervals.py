"""Aligns the intervals of two runs of chronik-bench that ran at the same time."""
import datetime
import re

from counts import Report


def load_started(report: Report) -> float:
    """Returns the time from which a run's intervals count, in seconds since 1970."""
    whole, fraction = re.split(r"(?=\.)|(?=Z)", report["loadStarted"], maxsplit=1)
    seconds = datetime.datetime.fromisoformat(whole + "+00:00").timestamp()
    return seconds + float("0" + fraction.removesuffix("Z"))  # datetime has no nanoseconds


def rate_during(report: Report, other: Report) -> float | None:
    """Returns the records per second of a run in the measured time of another one.

    An interval that is partly in that time counts in proportion. The result is None if the load
    of the run does not cover that time."""
    begin = load_started(other) + other["load"]["warmupSeconds"] - load_started(report)
    end = begin + other["result"]["seconds"]
    if begin < 0 or end > report["load"]["warmupSeconds"] + report["result"]["seconds"]:
        return None
    records, previous = 0.0, 0.0
    for interval in report["intervals"]:
        overlap = min(interval["endSeconds"], end) - max(previous, begin)
        records += max(overlap, 0) * interval["recordsPerSecond"]
        previous = interval["endSeconds"]
    return float(records / (end - begin))
