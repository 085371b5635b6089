"""For queue_clients.check.ts: ADDRESS TOPIC take COUNT, or ADDRESS TOPIC add VALUE..."""

import sys

from confluent_kafka import Producer, ShareConsumer


def take(address, topic, count):
    with ShareConsumer({"bootstrap.servers": address, "group.id": topic}) as consumer:
        consumer.subscribe([topic])
        while count > 0:
            for message in consumer.poll(0.1):
                if message.error():
                    raise RuntimeError(message.error())
                job_id = dict(message.headers() or []).get("millrace.job.id", b"-")
                print(message.value().decode(), job_id.decode(), flush=True)
                count -= 1
            consumer.commit_sync()


def add(address, topic, values):
    producer = Producer({"bootstrap.servers": address, "compression.type": "gzip"})
    for value in values:
        producer.produce(topic, key="key", value=value, headers={"trace": "t"})
    producer.flush()


address, topic, verb, *rest = sys.argv[1:]
if verb == "take":
    take(address, topic, int(rest[0]))
else:
    add(address, topic, rest)
