"""The rule by which side-by-side.py discards disturbed measurements. It looks only at the machine, never at a result."""
import dataclasses
import math
import os
import time
from collections.abc import Callable
from typing import TypeVar

MOST_STEAL = 0.10  # share of the machine's processor time
MOST_OTHER_CORES = 0.25
KERNEL_THREAD = 0x00200000  # PF_KTHREAD in the flags of a process
Pair = TypeVar("Pair")


@dataclasses.dataclass(frozen=True)
class Sample:
    """The processor time of the machine so far, in seconds."""

    at: float
    total: float
    steal: float
    other: float  # of all processes except the kernel's threads, and this script with what it has started: both clusters and the clients

    @staticmethod
    def now(proc: str = "/proc", script: int | None = None) -> "Sample":
        with open(f"{proc}/stat") as f:
            machine = [int(n) for n in f.readline().split()[1:9]]
        parents, ticks = {}, {}
        for pid in map(int, filter(str.isdigit, os.listdir(proc))):
            try:
                with open(f"{proc}/{pid}/stat", errors="replace") as f:
                    fields = f.read().rsplit(")", 1)[1].split()
            except (FileNotFoundError, ProcessLookupError):  # it has ended, and its time is in that of its parent
                continue
            if not int(fields[6]) & KERNEL_THREAD:
                parents[pid], ticks[pid] = int(fields[1]), sum(map(int, fields[11:15]))
        own = {script or os.getpid()}
        while children := {pid for pid, parent in parents.items() if parent in own} - own:
            own |= children
        rate = os.sysconf("SC_CLK_TCK")
        return Sample(time.monotonic(), sum(machine) / rate, machine[7] / rate, sum(n for pid, n in ticks.items() if pid not in own) / rate)


def sees_everything(proc: str = "/proc") -> bool:
    """Reports whether all processes are visible. In a container, or with hidepid, the kernel's first thread is not."""
    try:
        with open(f"{proc}/2/stat", errors="replace") as f:
            return bool(int(f.read().rsplit(")", 1)[1].split()[6]) & KERNEL_THREAD)
    except OSError:
        return False


def steal(before: Sample, after: Sample) -> float:
    """Returns the share of the machine's processor time that its host took."""
    return (after.steal - before.steal) / max(after.total - before.total, 0.01)


def disturbance(before: Sample, after: Sample, own_clusters: bool = True) -> str:
    """Returns what disturbed a run, or "". Clusters that the script has not started would count as other load, so then only steal time does."""
    stolen = steal(before, after)
    other = (after.other - before.other) / (after.at - before.at)
    if stolen > MOST_STEAL:
        return f"steal time {stolen:.0%}"
    return f"other programs used {other:.2f} cores" if own_clusters and other > MOST_OTHER_CORES else ""


@dataclasses.dataclass
class Spare:
    """The time that is left for replacements."""

    seconds: float


def pairs(
    measure: Callable[[int], tuple[Pair, bool]], rounds: int, spare: Spare, until: float = math.inf
) -> tuple[list[Pair], list[Pair]]:
    """Returns the pairs that count, and the discarded ones. measure gets a number from 1 on, and says whether a run of its pair was disturbed.

    At most as many replacements as rounds are measured, and none once the spare time is used up.
    Once a pair counts, no other begins after until, a time of the monotonic clock."""
    kept: list[Pair] = []
    discarded: list[Pair] = []
    for i in range(1, 2 * rounds + 1):
        if len(kept) == rounds or i > rounds and spare.seconds <= 0:
            break
        begin = time.monotonic()
        if kept and begin > until:
            break
        pair, disturbed = measure(i)
        (discarded if disturbed else kept).append(pair)
        if i > rounds:
            spare.seconds -= time.monotonic() - begin
    return kept, discarded
