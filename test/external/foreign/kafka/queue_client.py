"""For queue_clients.check.ts: ADDRESS TOPIC take|reject COUNT, or ADDRESS TOPIC add VALUE..."""

import sys

from confluent_kafka import AcknowledgeType, Producer, ShareConsumer


def take(address, topic, count, rejects):
    mode = "explicit" if rejects else "implicit"
    config = {"bootstrap.servers": address, "group.id": topic, "share.acknowledgement.mode": mode}
    with ShareConsumer(config) as consumer:
        consumer.subscribe([topic])
        while count > 0:
            for message in consumer.poll(0.1):
                if message.error():
                    raise RuntimeError(message.error())
                job_id = dict(message.headers() or []).get("millrace.job.id", b"-")
                print(message.value().decode(), job_id.decode(), flush=True)
                if rejects:
                    consumer.acknowledge(message, AcknowledgeType.REJECT)
                count -= 1
            consumer.commit_sync()


def add(address, topic, values):
    producer = Producer({"bootstrap.servers": address, "compression.type": "gzip"})
    for value in values:
        producer.produce(topic, key="key", value=value, headers={"trace": "t"})
    producer.flush()


address, topic, verb, *rest = sys.argv[1:]
if verb == "add":
    add(address, topic, rest)
else:
    take(address, topic, int(rest[0]), verb == "reject")
