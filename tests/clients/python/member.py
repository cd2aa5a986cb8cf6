"""librdkafka as a member of a consumer group or share group, until its input ends. members_test.go starts it and reads its events.
Arguments: ADDRESSES KIND GROUP TOPIC.
"""

import sys
import threading
import time
from collections.abc import Callable

from confluent_kafka import (
    AcknowledgeType,
    Consumer,
    KafkaException,
    Message,
    ShareConsumer,
    TopicPartition,
)

RELEASE_EVERY = 7
POLL_SECONDS = 0.2


def tell(what: str, number: int) -> None:
    print(time.time_ns() // 1000, what, number, flush=True)


def each(what: str) -> Callable[[Consumer, list[TopicPartition]], None]:
    def report(_: Consumer, partitions: list[TopicPartition]) -> None:
        for p in partitions:
            tell(what, p.partition)

    return report


def number_of(message: Message) -> int:
    if message.error():
        raise KafkaException(message.error())
    return int(message.value() or b"-1")


def consume(protocol: str, servers: str, group: str, topic: str, running: Callable[[], bool]) -> None:
    # It commits what it has polled, in the background and before it gives up a partition.
    consumer = Consumer({"bootstrap.servers": servers, "group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 200})
    consumer.subscribe([topic], on_assign=each("assigned"), on_revoke=each("revoked"), on_lost=each("lost"))
    while running():
        message = consumer.poll(POLL_SECONDS)
        if message is not None:
            tell("delivered", number_of(message))
    consumer.close()


def share(servers: str, group: str, topic: str, running: Callable[[], bool]) -> None:
    consumer = ShareConsumer({"bootstrap.servers": servers, "group.id": group, "share.acknowledgement.mode": "explicit"})
    consumer.subscribe([topic])
    while running():
        accepting = []
        for message in consumer.poll(POLL_SECONDS):
            number = number_of(message)
            tell("delivered", number)
            if number % RELEASE_EVERY == 0 and message.delivery_count() == 1:
                consumer.acknowledge(message, AcknowledgeType.RELEASE)
                continue
            tell("processed", number)
            consumer.acknowledge(message, AcknowledgeType.ACCEPT)
            accepting.append((message.partition(), number))
        stored = {p.partition for p, error in consumer.commit_sync().items() if error is None}
        for partition, number in accepting:
            if partition in stored:
                tell("confirmed", number)
    consumer.close()


def main(servers: str, kind: str, group: str, topic: str) -> None:
    reader = threading.Thread(target=sys.stdin.read, daemon=True)
    reader.start()
    if kind == "share":
        share(servers, group, topic, reader.is_alive)
    else:
        consume(kind, servers, group, topic, reader.is_alive)


main(*sys.argv[1:])
