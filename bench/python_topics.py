#!/usr/bin/env python3
"""Sends one record to each of 1,000 new topics with one KafkaProducer(acks=1) of kafka-python, and shows where the time goes.

The producer asks for the metadata of all its topics before the first record of each, and pauses for 100 ms between two such requests. The script
installs kafka-python in .venv/, and leaves the topics python-* in the cluster."""
import argparse
import dataclasses
import importlib
import json
import os
import subprocess
import sys
import time
import uuid
from typing import Any

VERSION = "3.0.12"
BACKOFF_MS = 100  # the default of retry_backoff_ms
METADATA = 3  # the key of the API
ENVIRONMENT = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), ".venv", f"kafka-python-{VERSION}")


@dataclasses.dataclass
class Result:
    topics: list[str]
    seconds: float = 0
    waiting_seconds: float = 0  # from each Metadata request until its response has arrived: the share of the cluster, and the client's time to build each request
    client_cpu_seconds: float = 0
    metadata_requests: int = 0

    def __str__(self) -> str:
        return f"{self.seconds:.0f} s (waiting for {self.metadata_requests:,} Metadata responses: {self.waiting_seconds:.1f} s)"


def time_metadata(result: Result) -> None:
    """Makes kafka-python add its Metadata requests to result. The latency in its own metrics would include encoding and parsing."""
    protocol = importlib.import_module("kafka.protocol.parser").KafkaProtocol
    send, receive = protocol.send_request, protocol.receive_bytes
    sent: dict[tuple[object, int], float] = {}

    def send_request(self: object, request: Any) -> int:
        number: int = send(self, request)
        if request.API_KEY == METADATA:
            sent[self, number] = time.monotonic()
        return number

    def receive_bytes(self: object, data: bytes) -> Any:
        arrived = time.monotonic()
        responses = receive(self, data)
        for number, _ in responses:
            if (self, number) in sent:
                result.waiting_seconds += arrived - sent.pop((self, number))
                result.metadata_requests += 1
        return responses

    protocol.send_request, protocol.receive_bytes = send_request, receive_bytes


def produce(address: str, topics: int, backoff_ms: int) -> Result:
    """Does the work. It needs the Python of ENVIRONMENT."""
    prefix = f"python-{uuid.uuid4().hex[:8]}-"
    result = Result([f"{prefix}{i}" for i in range(topics)])
    time_metadata(result)
    begin, cpu = time.monotonic(), time.process_time()
    producer = importlib.import_module("kafka").KafkaProducer(bootstrap_servers=address.split(","), acks=1)
    producer._metadata.config["retry_backoff_ms"] = backoff_ms  # this version does not pass the producer's setting on
    futures = [producer.send(topic, b"record") for topic in result.topics]
    producer.flush()
    result.seconds, result.client_cpu_seconds = time.monotonic() - begin, time.process_time() - cpu
    for future in futures:
        future.get(0)  # raises the error of a record that was not acknowledged
    producer.close()
    return result


def install() -> str:
    """Returns a Python that has kafka-python."""
    python, complete = os.path.join(ENVIRONMENT, "bin", "python"), os.path.join(ENVIRONMENT, "complete")
    if not os.path.exists(complete):
        subprocess.run([sys.executable, "-m", "venv", "--clear", ENVIRONMENT], check=True)
        subprocess.run([python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", f"kafka-python=={VERSION}"], check=True)
        open(complete, "w").close()
    return python


def measure(address: str, topics: int, backoff_ms: int = BACKOFF_MS) -> Result | None:
    """Runs the producer in a process of its own. If that fails, it has printed why, and the result is None."""
    command = [install(), os.path.abspath(__file__), address, "--topics", str(topics), "--backoff-ms", str(backoff_ms), "--produce"]
    out = subprocess.run(command, stdout=subprocess.PIPE, check=False)
    return None if out.returncode else Result(**json.loads(out.stdout))


def main() -> None:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("address", metavar="HOST:PORT")
    p.add_argument("--topics", type=int, default=1000)
    p.add_argument("--backoff-ms", type=int, default=BACKOFF_MS, help="the pause between two Metadata requests")
    p.add_argument("--produce", action="store_true", help=argparse.SUPPRESS)
    a = p.parse_args()
    if a.produce:
        print(json.dumps(dataclasses.asdict(produce(a.address, a.topics, a.backoff_ms))))
    elif result := measure(a.address, a.topics, a.backoff_ms):
        print(f"{result}; the client computed for {result.client_cpu_seconds:.1f} s")
    else:
        sys.exit(1)


if __name__ == "__main__":
    main()
