"""Nodes of Chronik with a delay between them. It needs Go, to build the folder relay."""
import os
import subprocess
import sys

import clusters

RELAY_PORT = 30  # added to the first port, like those of clusters.Chronik


class Chronik(clusters.Chronik):
    """The nodes reach each other's wal ports through a relay. Raft and clients have no delay."""

    def __init__(self, work: str, base: int, binaries: str, round_trip_ms: float) -> None:
        super().__init__(work, base, binaries)
        self.round_trip_ms = round_trip_ms
        self.program = os.path.join(work, "relay")
        self.relay: subprocess.Popen[str] | None = None

    def relayed(self, n: int) -> str:
        return f"127.0.0.1:{self.base + RELAY_PORT + n}"

    def peer_ports(self, n: int) -> str:
        return f'{self.ports(n, ("kafka", "raft"))}wal = "{self.relayed(n)}"\n'

    def start(self) -> None:
        source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "relay")
        subprocess.run(["go", "build", "-o", os.path.abspath(self.program)], cwd=source, check=True)
        routes = [f"{self.relayed(n)}={self.address(n, 'wal')}" for n in self.nodes]
        command = [self.program, f"-round-trip={self.round_trip_ms}ms", *routes]
        self.relay = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        if not (self.relay.stdout and self.relay.stdout.readline()):
            sys.exit("the relay did not start")
        super().start()

    def stop(self) -> None:
        super().stop()
        if self.relay:
            self.relay.communicate()  # it ends with its standard input
