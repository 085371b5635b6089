"""confluent-kafka-python on the ways that its argument holds as JSON. See clients.ts."""
import json
import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition


def round_trip(way: dict) -> str:
    name, settings, outcomes = way["name"], way["librdkafka"], []
    if way["mechanism"] == "OAUTHBEARER":
        settings["oauth_cb"] = lambda _: (way["password"], time.time() + 3600)
    producer = Producer({**settings, "error_cb": outcomes.append})
    producer.produce(name, name, on_delivery=lambda error, _: outcomes.append(error))
    while not outcomes:
        producer.poll(0.1)
    if outcomes[0] is not None:
        return str(outcomes[0])
    consumer = Consumer({**settings, "group.id": name, "enable.auto.commit": False})
    consumer.assign([TopicPartition(name, 0, 0)])
    value = consumer.poll(60).value().decode()
    consumer.close()
    return value


for each in json.loads(sys.argv[1]):
    print(each["name"], round_trip(each), flush=True)
