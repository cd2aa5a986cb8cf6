"""The measurements of top-load.sh, which starts and fills the node: top-load.py SECONDS PAIRS."""
import contextlib
import fcntl
import json
import os
import socket
import statistics
import struct
import subprocess
import sys
import termios
import threading
import time

EVENTS_PER_SECOND = 2000
EVENTS_PER_REQUEST = 100
FRAME_GAP = 0.015  # seconds without output that separate two frames


class Top:
    """Runs chronik-top in a terminal of 160x50 and counts the frames that it draws."""

    def __enter__(self):
        self.frames = 0
        self.terminal, child = os.openpty()
        fcntl.ioctl(child, termios.TIOCSWINSZ, struct.pack("4H", 50, 160, 0, 0))
        command = [os.environ.get("TOP", "bin/chronik-top"), "--screen", os.environ.get("SCREEN", "overview")]
        self.process = subprocess.Popen(command, stdin=child, stdout=child, env={**os.environ, "TERM": "xterm-256color"})
        os.close(child)
        threading.Thread(target=self.count_frames, daemon=True).start()
        time.sleep(2)  # until it has read the log
        return self

    def __exit__(self, *_):
        if self.process.poll() is not None:
            sys.exit("chronik-top has ended early")
        self.process.terminate()
        self.process.wait()

    def count_frames(self):
        last = 0
        with contextlib.suppress(OSError):  # chronik-top has ended
            while os.read(self.terminal, 1 << 16):
                now = time.monotonic()
                self.frames += now - last > FRAME_GAP
                last = now

    def processor_seconds(self):
        with open(f"/proc/{self.process.pid}/stat") as f:
            fields = f.read().rpartition(") ")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def mebibytes(self, name):
        with open(f"/proc/{self.process.pid}/status") as f:
            return next(int(line.split()[1]) // 1024 for line in f if line.startswith(name))


def string(s):
    return struct.pack(">h", len(s)) + s.encode()


def change_settings(seconds):
    """Changes the retention of topics at a steady rate, with IncrementalAlterConfigs v0. Each change is one event."""
    host, port = os.environ["CHRONIK_BOOTSTRAP"].rsplit(":", 1)
    with socket.create_connection((host, int(port))) as conn, conn.makefile("rb") as responses:
        begin = time.monotonic()
        for sent in range(0, seconds * EVENTS_PER_SECOND, EVENTS_PER_REQUEST):
            setting = struct.pack(">i", 1) + string("retention.ms") + b"\0" + string(str(time.time_ns() // 1_000_000))
            topics = b"".join(b"\2" + string(f"load-{(sent + i) % 1000 + 1}") + setting for i in range(EVENTS_PER_REQUEST))
            request = struct.pack(">hhi", 44, 0, sent) + string("top-load") + struct.pack(">i", EVENTS_PER_REQUEST) + topics + b"\0"
            conn.sendall(struct.pack(">i", len(request)) + request)
            responses.read(int.from_bytes(responses.read(4), "big"))
            time.sleep(max(0, begin + (sent + EVENTS_PER_REQUEST) / EVENTS_PER_SECOND - time.monotonic()))


def output(command):
    return subprocess.check_output(command.split(), text=True)


def metadata_offset():
    return int(output("bin/chronikctl -q metadata tail -n 1").splitlines()[-1].split()[0].replace(",", ""))


def throughput(with_top):
    with Top() if with_top else contextlib.nullcontext():
        report = output("bin/chronik-bench -q --topic load-2 --message-size 100 --duration 5s -o json")
    return json.loads(report)["result"]["recordsPerSecond"]


def compare_throughput(pairs):
    changes = []
    for i in range(pairs):
        rate = {with_top: throughput(with_top) for with_top in (i % 2 == 1, i % 2 == 0)}
        changes.append(100 * (rate[True] / rate[False] - 1))
        print(f"pair {i + 1}: {rate[False]:,.0f} records/s without chronik-top, {rate[True]:,.0f} with it ({changes[-1]:+.1f} %)", flush=True)
    if pairs > 1:
        print(f"throughput with chronik-top: {statistics.mean(changes):+.1f} %, standard error {statistics.stdev(changes) / pairs**0.5:.1f} %")


def measure_cost(seconds):
    with Top() as top:
        change_settings(6)  # until it keeps as many events as it ever will
        offset, memory = metadata_offset(), top.mebibytes("VmRSS")
        begin, used, frames = time.monotonic(), top.processor_seconds(), top.frames
        change_settings(seconds)
        took, used, frames = time.monotonic() - begin, top.processor_seconds() - used, top.frames - frames
        print(f"metadata changes: {(metadata_offset() - offset) / took:,.0f}/s")
        print(f"frames: {frames / took:.1f}/s")
        print(f"processor: {100 * used / took:.1f} % of a core")
        print(f"memory: {memory} MiB at the start, {top.mebibytes('VmRSS')} MiB at the end, {top.mebibytes('VmHWM')} MiB at most")


compare_throughput(int(sys.argv[2]))
measure_cost(int(sys.argv[1]))
