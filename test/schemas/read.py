"""Usage: read.py BROKER REGISTRY TOPIC. Prints one order of each format as JSON."""

import json
import sys

from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.json_format import MessageToDict
from order_pb2 import ProtoOrder

# The default strategy needs an endpoint that Apicurio 2.3 lacks.
OPTIONS = {"subject.name.strategy.type": "TOPIC"}


def read_protobuf(value: bytes, context: SerializationContext) -> dict[str, object]:
    # This deserializer cannot parse Apicurio's response, so it gets no registry.
    message = ProtobufDeserializer(ProtoOrder, OPTIONS)(value, context)
    return {**MessageToDict(message), "total": message.total}


def main(broker: str, url: str, topic: str) -> None:
    registry = SchemaRegistryClient({"url": url})
    consumer = Consumer({"bootstrap.servers": broker, "group.id": topic})
    consumer.assign([TopicPartition(topic, 0, 0)])
    context = SerializationContext(topic, MessageField.VALUE)
    for deserialize in (
        JSONDeserializer(None, schema_registry_client=registry, conf=OPTIONS),
        AvroDeserializer(registry, conf=OPTIONS),
        read_protobuf,
    ):
        record = consumer.poll(60)
        if record is None or record.error():
            sys.exit("no record arrived")
        print(json.dumps(deserialize(record.value(), context), ensure_ascii=False))
    consumer.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
