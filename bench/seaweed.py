"""SeaweedFS on loopback as an S3 server for benchmarks, with static keys and without telemetry, and plain transfers from it with curl."""
import collections
import contextlib
import os
import re
import signal
import subprocess
import sys
import time
import urllib.parse
import urllib.request
import xml.etree.ElementTree as xml
from collections.abc import Iterator

import clusters

ACCESS_KEY, SECRET_KEY = "bench", "benchbench"
PORTS = ("s3.port", "s3.port.grpc", "master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "metricsPort")
START_SECONDS = 120
CURL = ["curl", "--disable", "--silent", "--show-error", "--no-progress-meter", "--fail", "--fail-early", "--noproxy", "*",
        "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{ACCESS_KEY}:{SECRET_KEY}"]
UNSIGNED = "x-amz-content-sha256: UNSIGNED-PAYLOAD"

Objects = dict[str, int]  # sizes by name


def install() -> str:
    """Returns the path of the program. Unless it is on the PATH, it comes from conda-forge."""
    script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "scripts", "need-conda.sh")
    return os.path.join(clusters.output([script, "weed", "seaweedfs=4.18"]).strip(), "weed")


class Server(clusters.Cluster):
    """One process with all parts of SeaweedFS. It uses the ports base + 1 to base + 9."""

    name = "SeaweedFS"

    def __init__(self, work: str, base: int) -> None:
        super().__init__(work, base, nodes=(1,))
        self.ports = {flag: base + i for i, flag in enumerate(PORTS, 1)}
        self.endpoint = f"http://127.0.0.1:{base + 1}"
        self.keys_file = os.path.join(self.work, "store.keys")

    def add(self, n: int) -> None:
        with open(os.open(self.keys_file, os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
            f.write(f"aws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}\n")
        self.launch(n, ["env", "-i", "-C", self.work, f"HOME={self.work}", f"TMPDIR={self.work}", f"AWS_ACCESS_KEY_ID={ACCESS_KEY}",
                        f"AWS_SECRET_ACCESS_KEY={SECRET_KEY}", install(), "server", f"-dir={self.work}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
                        "-metricsIp=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=2048", "-volume.max=64", "-s3",
                        "-s3.ip.bind=127.0.0.1", "-s3.port.iceberg=0", f"-filer.localSocket={self.work}/filer.sock",
                        f"-s3.localSocket={self.work}/s3.sock", *(f"-{flag}={port}" for flag, port in self.ports.items())])

    def stop(self) -> None:
        for p in self.processes.values():
            p.kill()  # an orderly end takes 25 s
            p.wait()
        for flag, port in self.ports.items():
            with contextlib.suppress(FileNotFoundError):  # each gRPC port also has a socket, whose place is fixed
                os.remove(f"/tmp/seaweedfs-{flag.split('.')[0]}-grpc-{port}.sock")
        super().stop()

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """Makes all requests hang."""
        self.processes[1].send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.processes[1].send_signal(signal.SIGCONT)

    def command(self, path: str, *args: str) -> list[str]:
        return [*CURL, "--header", UNSIGNED, *args, f"{self.endpoint}/{path}"]

    @contextlib.contextmanager
    def bucket(self, name: str) -> Iterator[str]:
        """Yields a new bucket that accepts writes, and deletes it afterwards, which frees its disk space."""
        deadline = time.monotonic() + START_SECONDS
        while True:
            subprocess.run(self.command(name, "-X", "PUT"), capture_output=True, check=False)  # it fails if an earlier attempt has worked
            wrote = subprocess.run(self.command(f"{name}/ready", "-X", "PUT", "-H", "Content-Type: application/octet-stream", "--data-binary", "@-"),
                                   input=bytes(1 << 20), capture_output=True, check=False)  # so large that it needs a volume
            if wrote.returncode == 0:
                break
            if time.monotonic() > deadline:
                sys.exit(f"SeaweedFS accepts no writes: {wrote.stderr.decode()}")
            time.sleep(0.2)
        clusters.output(self.command(f"{name}/lock", "-X", "PUT", "-H", "If-None-Match: *", "--data", "x"))  # hangs for 20 s after the server's start
        yield name
        clusters.output(self.command(name, "-X", "DELETE"))

    def objects(self, bucket: str) -> Objects:
        found: Objects = {}
        while True:
            after = urllib.parse.quote(next(reversed(found)), safe="") if found else ""
            page = xml.fromstring(clusters.output(self.command(f"{bucket}?list-type=2&start-after={after}")))
            found |= {o.findtext("{*}Key", ""): int(o.findtext("{*}Size", "")) for o in page.iterfind("{*}Contents")}
            if page.findtext("{*}IsTruncated") != "true":
                return found

    def download(self, bucket: str, objects: Objects, streams: int) -> float:
        """Returns the seconds in which curl downloads whole objects, so many at a time. It discards their bytes without a check."""
        config = "".join(f'url = "{self.endpoint}/{bucket}/{name}"\noutput = "/dev/null"\n' for name in objects)
        command = [*CURL, "--header", UNSIGNED, "--parallel", "--parallel-immediate", "--parallel-max", str(streams), "--write-out", r"%{size_download}\n",
                   "--config", "-"]
        began = time.monotonic()
        sizes = subprocess.run(command, input=config, stdout=subprocess.PIPE, text=True, check=True).stdout
        seconds = time.monotonic() - began
        if sum(map(int, sizes.split())) != sum(objects.values()):
            sys.exit("curl did not download all bytes")
        return seconds

    def copy(self, bucket: str, objects: Objects, to: str, streams: int) -> float:
        """Returns the seconds in which the server copies objects to another bucket, so many at a time."""
        shared = f'silent\nshow-error\nfail\nnoproxy = "*"\naws-sigv4 = "aws:amz:us-east-1:s3"\nuser = "{ACCESS_KEY}:{SECRET_KEY}"\nheader = "{UNSIGNED}"\n'
        config = "next\n".join(f'{shared}request = "PUT"\nheader = "x-amz-copy-source: /{bucket}/{name}"\nurl = "{self.endpoint}/{to}/{name}"\n'
                               'output = "/dev/null"\n' for name in objects)
        began = time.monotonic()
        subprocess.run([*CURL, "--parallel", "--parallel-immediate", "--parallel-max", str(streams), "--config", "-"], input=config, text=True, check=True)
        seconds = time.monotonic() - began
        if not objects.items() <= self.objects(to).items():
            sys.exit("SeaweedFS did not copy all objects")
        return seconds

    def counts(self) -> collections.Counter[str]:
        """Returns the server's own counts: the requests by their type, such as PUT, and the bytes of objects that it has "sent"."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{self.ports['metricsPort']}/metrics", timeout=60) as response:
            text = response.read().decode()
        counts = collections.Counter[str]()
        for kind, n in re.findall(r'^SeaweedFS_s3_request_total\{.*type="(\w+)".*\} (\S+)$', text, re.MULTILINE):
            counts[kind] += int(float(n))
        counts["sent"] = sum(int(float(n)) for n in re.findall(r"^SeaweedFS_s3_bucket_traffic_sent_bytes_total\S* (\S+)$", text, re.MULTILINE))
        return counts
