"""Runs Kafka's own load generator, ProducerPerformance, with the default settings of the Java producer."""
import re
import subprocess
import threading

import clusters

WARMUP_SECONDS = 4  # of each new JVM
INTERVAL = re.compile(r"(\d+) records sent, ([\d.]+) records/sec")


def measure(address: str, topic: str, seconds: float) -> tuple[float, str]:
    """Returns the acknowledged records of 1 KiB per second, or 0 and the reason why there are none."""
    command = ["java", "-Xmx512M", "-Duser.language=en", "-cp", f"{clusters.load_jars()}/*", "org.apache.kafka.tools.ProducerPerformance",
               "--bootstrap-server", address, "--topic", topic, "--record-size", "1024", "--throughput", "-1", "--reporting-interval", "1000",
               "--num-records", str(10**9)]  # it has no limit on time, so it is killed
    warmup, measured, records, line = 0.0, 0.0, 0, ""
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as java:
        deadline = threading.Timer(WARMUP_SECONDS + seconds + 60, java.kill)
        deadline.start()
        try:
            for line in java.stdout or ():
                if "Exception" in line:
                    break
                if not (found := INTERVAL.match(line)):
                    continue
                length = int(found[1]) / float(found[2])
                if warmup < WARMUP_SECONDS:
                    warmup += length
                    continue
                measured, records = measured + length, records + int(found[1])
                if measured >= seconds:
                    return records / measured, ""
        finally:
            deadline.cancel()
            java.kill()
    return 0, f"ProducerPerformance ended early: {line.strip()}"
