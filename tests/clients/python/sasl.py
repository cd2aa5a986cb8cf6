"""Prints the ten records of a topic, which has the name of the mechanism, with each client for Python. They must see the same ones.

Arguments: address, mechanism, user, password, file with the certificate authority. With the mechanism mTLS, the files with the client's
certificate and key take the place of user and password.
"""

import itertools
import sys

import confluent_kafka
import kafka

address, mechanism, user, password, authority = sys.argv[1:]

if mechanism == "mTLS":
    login = dict(security_protocol="SSL", ssl_certfile=user, ssl_keyfile=password)
    other_login = {"security.protocol": "ssl", "ssl.certificate.location": user, "ssl.key.location": password}
else:
    login = dict(security_protocol="SASL_SSL", sasl_mechanism=mechanism, sasl_plain_username=user, sasl_plain_password=password)
    other_login = {"security.protocol": "sasl_ssl", "sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": password}

consumer = kafka.KafkaConsumer(mechanism, bootstrap_servers=address, ssl_cafile=authority, auto_offset_reset="earliest", consumer_timeout_ms=60000, **login)
first = [r.value.decode() for r in itertools.islice(consumer, 10)]
consumer.close()

other = confluent_kafka.Consumer({"bootstrap.servers": address, "ssl.ca.location": authority, "group.id": mechanism, "auto.offset.reset": "earliest", **other_login})
other.subscribe([mechanism])
second = []
while len(second) < len(first):
    message = other.poll(30)
    assert message is not None and message.error() is None, message and message.error()
    second.append(message.value().decode())
other.close()

assert first == second, (first, second)
print("\n".join(first))
