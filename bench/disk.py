"""What the disk of a folder can do, and whether it is busy."""
import concurrent.futures
import os
import tempfile
import time

PIECE_BYTES = 4 << 20
WRITERS = 3  # one for each node


def sync_rate(folder: str, seconds: float) -> float:
    """Returns the bytes per second that three writers append to new files, with fdatasync after each 4 MiB."""
    piece = os.urandom(PIECE_BYTES)
    begin = time.monotonic()

    def write(_: int) -> float:
        with tempfile.TemporaryFile(dir=folder) as f:
            while time.monotonic() - begin < seconds:
                f.write(piece)
                f.flush()
                os.fdatasync(f.fileno())
            return f.tell() / (time.monotonic() - begin)

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as writers:
        return sum(writers.map(write, range(WRITERS)))


def busy_seconds(folder: str) -> float:
    """Returns for how long the disk has had requests, discards included."""
    return statistic(folder, 9) / 1000


def written_bytes(folder: str) -> int:
    """Returns what all processes and the file system have written to the disk."""
    return statistic(folder, 6) * 512


def statistic(folder: str, field: int) -> int:
    """Returns a field of the disk's statistics. It is 0 for a file system without a block device of its own."""
    device = os.stat(folder).st_dev
    try:
        with open(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat") as f:
            return int(f.read().split()[field])
    except FileNotFoundError:
        return 0
