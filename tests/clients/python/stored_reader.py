"""kafka-python reads committed records until its input ends, and fails instead of resetting a position. store_readers_test.go describes the
arguments, ADDRESSES TOPIC HOW VALUE..., and the events.
"""

import sys
import threading
import time

from kafka import KafkaConsumer, TopicPartition
from kafka.errors import KafkaError


def tell(what: str, number: int) -> None:
    print(time.time_ns() // 1000, what, number, flush=True)


def search(consumer: KafkaConsumer, times: dict[TopicPartition, int]) -> dict[TopicPartition, int]:
    while True:
        try:
            return {p: found.offset for p, found in consumer.offsets_for_times(times).items()}
        except KafkaError:
            tell("failed", 0)
            time.sleep(0.5)


def main(servers: str, topic: str, how: str, *values: str) -> None:
    reader = threading.Thread(target=sys.stdin.read, daemon=True)
    reader.start()
    starts = {TopicPartition(topic, p): int(value) for p, value in enumerate(values)}
    consumer = KafkaConsumer(bootstrap_servers=servers, auto_offset_reset="none", isolation_level="read_committed")
    consumer.assign(list(starts))
    consumer.end_offsets(list(starts))  # it is connected when it reports
    tell("assigned", 0)
    if how == "beginning":
        consumer.seek_to_beginning()
    else:
        for partition, offset in (search(consumer, starts) if how == "time" else starts).items():
            consumer.seek(partition, offset)
    while reader.is_alive():
        for records in consumer.poll(200).values():
            for record in records:
                tell("delivered", int(record.value))
    consumer.close()


main(*sys.argv[1:])
