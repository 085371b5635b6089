"""Produces one message in each format with Confluent's serializers, and reads it back with its deserializers."""
import json
import sys

import order_pb2
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

servers, url = sys.argv[1:]


def registry():
    """A new client has an empty cache."""
    return SchemaRegistryClient({"url": url})


def with_reference(schema_type, name, subject, referenced, text):
    registry().register_schema(subject, Schema(json.dumps(referenced), schema_type))
    return Schema(json.dumps(text), schema_type, [SchemaReference(name, subject, 1)])


avro = with_reference(
    "AVRO", "shop.Money", "money-avro",
    {"type": "record", "name": "Money", "namespace": "shop", "fields": [{"name": "cents", "type": "long"}]},
    {"type": "record", "name": "Order", "namespace": "shop", "fields": [
        {"name": "id", "type": "long"},
        {"name": "total", "type": "shop.Money"},
        {"name": "note", "type": ["null", "string"], "default": None},
    ]},
)
json_schema = with_reference(
    "JSON", "money.json", "money-json",
    {"type": "object", "properties": {"cents": {"type": "integer"}}},
    {"$schema": "http://json-schema.org/draft-07/schema#", "title": "Order", "type": "object",
     "properties": {"id": {"type": "integer"}, "total": {"$ref": "money.json"}}},
)
plain = {"id": 7, "total": {"cents": 250}, "note": "größe"}
order = order_pb2.Order(id=7, total={"cents": 250}, at={"seconds": 86400}, labels={"a": "b"}, note="größe", state=1)
formats = {
    "avro": (plain, lambda conf: AvroSerializer(registry(), avro, conf=conf), AvroDeserializer(registry())),
    "json": (plain, lambda conf: JSONSerializer(json_schema, registry(), conf=conf),
             JSONDeserializer(None, schema_registry_client=registry())),
    "protobuf": (order, lambda conf: ProtobufSerializer(order_pb2.Order, registry(), conf),
                 ProtobufDeserializer(order_pb2.Order, schema_registry_client=registry())),
}

producer = Producer({"bootstrap.servers": servers})
consumer = Consumer({"bootstrap.servers": servers, "group.id": "python"})
for topic, (value, serializer, deserializer) in formats.items():
    context = SerializationContext(topic, MessageField.VALUE)
    data = serializer({})(value, context)
    for conf in ({}, {"use.latest.version": True}, {"normalize.schemas": True}):
        assert serializer({"auto.register.schemas": False, **conf})(value, context) == data, (topic, conf)
    producer.produce(topic, data)
    assert producer.flush(120) == 0
    consumer.assign([TopicPartition(topic, 0, 0)])
    assert deserializer(consumer.poll(120).value(), context) == value, topic
consumer.close()

client = registry()
assert not client.test_compatibility("avro-value", Schema('"int"', "AVRO"))
try:
    client.register_schema("avro-value", Schema('"int"', "AVRO"))
    raise AssertionError("an incompatible schema was registered")
except SchemaRegistryError as error:
    assert error.http_status_code == 409
client.set_compatibility("scratch", "NONE")
assert client.get_compatibility("scratch") == "NONE"
client.register_schema("scratch", Schema('"int"', "AVRO"))
assert client.delete_subject("scratch") == [1]
print(" ".join(client.get_subjects()))
