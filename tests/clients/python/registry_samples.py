"""Writes records with Confluent's serializers, and checks how `chronikctl consume --registry` prints them.

registry_samples.py check URL CHRONIKCTL   uses a registry, and the cluster at CHRONIK_BOOTSTRAP
registry_samples.py fixtures               rewrites internal/tools/registry/testdata/samples.json
"""

import base64
import dataclasses
import datetime
import decimal
import importlib
import json
import os
import pathlib
import subprocess
import sys
import sysconfig
import tempfile
import uuid
from collections.abc import Iterator
from typing import Any

from confluent_kafka import Producer
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

TESTDATA = pathlib.Path(__file__).resolve().parents[3] / "internal/tools/registry/testdata"
LARGEST = 2**63 - 1
TIME = datetime.datetime(2026, 1, 2, 15, 4, 5, 123456, tzinfo=datetime.UTC)


@dataclasses.dataclass
class Sample:
    name: str
    data: bytes
    header: bytes | None
    want: Any


def write(name: str, serializer: Any, value: Any, want: Any) -> Sample:
    headers: list[tuple[str, Any]] = []
    data = serializer(value, SerializationContext(name, MessageField.VALUE, headers))
    return Sample(name, data, headers[0][1] if headers else None, want)


def logical(base: str, name: str, **more: Any) -> dict[str, Any]:
    return {"type": base, "logicalType": name, **more}


def avro_samples(client: Any) -> Iterator[Sample]:
    fields = [  # name, type, value, expected JSON
        ("id", "long", LARGEST, LARGEST),
        ("note", ["null", "string"], "<é>", "<é>"),
        ("none", ["null", "string"], None, None),
        ("either", ["null", "string", "long"], 7, {"long": 7}),
        ("state", {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}, "PAID", "PAID"),
        ("signature", "bytes", b"\xff\x00", "/wA="),
        ("ratios", {"type": "array", "items": "float"}, [0.1, float("nan"), float("-inf")], [0.1, "NaN", "-Infinity"]),
        ("counts", {"type": "map", "values": ["null", "int"]}, {"b": 1, "a": None}, {"a": None, "b": 1}),
        ("price", logical("bytes", "decimal", precision=22, scale=2), decimal.Decimal("-12345678901234567890.10"), "-12345678901234567890.10"),
        ("at", ["null", logical("long", "timestamp-micros")], TIME, "2026-01-02T15:04:05.123456Z"),
        ("never", logical("long", "timestamp-millis"), LARGEST, LARGEST),
        ("local", logical("long", "local-timestamp-millis"), 1500, "1970-01-01T00:00:01.5"),
        ("day", logical("int", "date"), datetime.date(1969, 12, 31), "1969-12-31"),
        ("clock", logical("int", "time-millis"), datetime.time(15, 4, 5, 123000), "15:04:05.123"),
        ("uuid", logical("string", "uuid"), uuid.UUID(int=1), str(uuid.UUID(int=1))),
    ]
    order = json.dumps({"type": "record", "name": "shop.Order", "fields": [{"name": f[0], "type": f[1]} for f in fields]})
    yield write("avro-types", AvroSerializer(client, order), {f[0]: f[2] for f in fields}, {f[0]: f[3] for f in fields})
    yield write("avro-string", AvroSerializer(client, '"string"'), "key", "key")
    yield write("avro-bytes", AvroSerializer(client, '"bytes"'), b"\xff\x00", "/wA=")

    visit = {"type": "record", "name": "shop.Visit", "fields": [{"name": "day", "type": logical("int", "date")}]}
    client.register_schema("shop/visit", Schema(json.dumps(visit), "AVRO"))
    trip = {"type": "record", "name": "shop.Trip", "fields": [{"name": "visit", "type": "shop.Visit"}, {"name": "next", "type": ["null", "shop.Trip"]}]}
    serializer = AvroSerializer(client, Schema(json.dumps(trip), "AVRO", [SchemaReference("shop.Visit", "shop/visit", 1)]))
    yield write("avro-reference", serializer, {"visit": {"day": 0}, "next": {"visit": {"day": 1}, "next": None}},
                {"visit": {"day": "1970-01-01"}, "next": {"visit": {"day": "1970-01-02"}, "next": None}})


def compile_protos() -> Any:
    with tempfile.TemporaryDirectory() as out:
        subprocess.run([sys.executable, "-m", "grpc_tools.protoc", f"-I{TESTDATA}", f"-I{sysconfig.get_path('purelib')}", f"--python_out={out}",
                        "common.proto", "order.proto"], check=True)
        sys.path.append(out)
        return importlib.import_module("order_pb2")


def protobuf_samples(client: Any, shop: Any) -> Iterator[Sample]:
    line = shop.Order.Line(item_name="tea", sizes=[-1, 2])
    want_line = {"item_name": "tea", "sizes": [-1, 2]}
    order = shop.Order(counts={"a": 1}, id=2**64 - 1, lines=[line], address={"city": "Köln"}, at=TIME, note={"value": "n"},
                       due={"year": 2026, "month": 1, "day": 2}, signature=b"\xff\x00")
    order.extra.Pack(shop.Key(id=1))
    want = {"counts": {"a": 1}, "id": str(2**64 - 1), "state": "NEW", "lines": [want_line], "address": {"city": "Köln"},
            "at": "2026-01-02T15:04:05.123456Z", "note": "n", "due": {"year": 2026, "month": 1, "day": 2},
            "extra": {"@type": "type.googleapis.com/shop.Key", "id": "1"}, "signature": "/wA="}
    yield write("protobuf-first", ProtobufSerializer(shop.Key, client), shop.Key(id=LARGEST), {"id": str(LARGEST)})
    yield write("protobuf-empty", ProtobufSerializer(shop.Key, client), shop.Key(), {"id": "0"})
    yield write("protobuf-second", ProtobufSerializer(shop.Order, client), order, want)
    yield write("protobuf-nested", ProtobufSerializer(shop.Order.Line, client), line, want_line)


def samples(client: Any, shop: Any) -> list[Sample]:
    value = {"id": LARGEST, "a": [1.5, None]}
    schema = {"$schema": "http://json-schema.org/draft-07/schema#", "title": "Order", "type": "object"}
    in_json = write("json", JSONSerializer(json.dumps(schema), client), value, value)
    return [*avro_samples(client), *protobuf_samples(client, shop), in_json]


def response(schema: Any) -> dict[str, Any]:
    references = [{"name": r.name, "subject": r.subject, "version": r.version} for r in schema.references or []]
    return {"schema": schema.schema_str, "schemaType": schema.schema_type, "references": references}


def fixtures() -> None:
    client, shop = SchemaRegistryClient.new_client({"url": "mock://"}), compile_protos()
    in_header = ProtobufSerializer(shop.Order.Line, client, {"schema.id.serializer": header_schema_id_serializer})
    written = [*samples(client, shop), write("protobuf-header", in_header, shop.Order.Line(), {"item_name": "", "sizes": []})]
    responses = {}
    for subject in sorted(client.get_subjects()):
        found = client.get_latest_version(subject)
        if not subject.endswith("-value"):
            responses[f"/subjects/{subject}/versions/{found.version}"] = response(found.schema)
        elif subject == "protobuf-header-value":
            responses[f"/schemas/guids/{found.guid}"] = response(found.schema)
        else:
            responses[f"/schemas/ids/{found.schema_id}"] = response(found.schema)
    records = {s.name: {"data": s.data, "header": s.header, "want": json.dumps(s.want, ensure_ascii=False, separators=(",", ":"))} for s in written}
    text = json.dumps({"responses": responses, "records": records}, indent=1, default=lambda b: base64.b64encode(b).decode())
    (TESTDATA / "samples.json").write_text(text + "\n")


def check(url: str, chronikctl: str) -> None:
    written = samples(SchemaRegistryClient({"url": url}), compile_protos())
    topic = f"registry-{uuid.uuid4()}"
    subprocess.run([chronikctl, "-q", "topic", "create", topic, "-p", "1"], check=True)
    producer = Producer({"bootstrap.servers": os.environ["CHRONIK_BOOTSTRAP"]})
    for sample in written:
        producer.produce(topic, key=sample.data, value=sample.data)
    producer.flush(60)
    out = subprocess.check_output([chronikctl, "consume", topic, "-o", ":end", "-o", "jsonl", "--registry", url, "--timeout", "1m"])
    for sample, line in zip(written, out.splitlines(), strict=True):
        record = json.loads(line)
        if not record["keyDecoded"] == record["valueDecoded"] == sample.want:
            sys.exit(f"not ok - {sample.name}: {record}")
        print(f"ok - {sample.name}")


if __name__ == "__main__":
    if sys.argv[1:] == ["fixtures"]:
        fixtures()
    elif len(sys.argv) == 4 and sys.argv[1] == "check":
        check(sys.argv[2], sys.argv[3])
    else:
        sys.exit(__doc__)
