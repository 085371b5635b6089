"""confluent-kafka: librdkafka in Python, with both group protocols."""

import confluent_kafka
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, IsolationLevel, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic, OffsetSpec

from scenario import Adapter, equal, PollingMember, run_scenario


class Transactional:
    def __init__(self, address, transactional_id):
        self._producer = Producer({"bootstrap.servers": address, "transactional.id": transactional_id, "linger.ms": 2})
        self._producer.init_transactions(30)

    def begin(self):
        self._producer.begin_transaction()

    def send(self, topic, partition, values):
        for value in values:
            self._producer.produce(topic, value.encode(), partition=partition)
        self._producer.flush(30)

    def send_offsets(self, offsets, metadata):
        self._producer.send_offsets_to_transaction(offsets, metadata, 30)

    def commit(self):
        self._producer.commit_transaction(30)

    def abort(self):
        self._producer.abort_transaction(30)

    def close(self):
        self._producer.flush(5)


class ConfluentKafka(Adapter):
    name = "confluent_kafka"
    protocols = ["classic", "consumer"]

    def connect(self, address):
        self.address = address
        self.admin = AdminClient({"bootstrap.servers": address})
        self.producers = {}

    def close(self):
        pass

    def create_topic(self, topic, partitions):
        self.admin.create_topics([NewTopic(topic, partitions, 1)])[topic].result(30)

    def delete_topic(self, topic):
        self.admin.delete_topics([topic])[topic].result(30)

    def list_topics(self):
        return list(self.admin.list_topics(timeout=10).topics)

    def send(self, topic, partition, values, codec):
        if codec not in self.producers:
            self.producers[codec] = Producer(
                {"bootstrap.servers": self.address, "compression.codec": codec, "linger.ms": 5, "acks": "all"})
        failures = []
        for value in values:
            self.producers[codec].produce(topic, value.encode(), partition=partition,
                                          on_delivery=lambda error, _: error and failures.append(error))
        self.producers[codec].flush(30)
        equal(failures, [], "failed deliveries")

    def end_offset(self, topic, partition):
        at = TopicPartition(topic, partition)
        return self.admin.list_offsets({at: OffsetSpec.latest()})[at].result(20).offset

    def consumer(self, group, protocol, read_committed):
        settings = {
            "bootstrap.servers": self.address, "group.id": group, "auto.offset.reset": "earliest",
            "enable.auto.commit": False, "group.protocol": protocol, "fetch.wait.max.ms": 100,
            "isolation.level": "read_committed" if read_committed else "read_uncommitted",
        }
        if protocol == "classic":
            settings |= {"session.timeout.ms": 10_000, "heartbeat.interval.ms": 300}
        return Consumer(settings)

    def join(self, group, topic, take, protocol="classic", read_committed=True):
        consumer = self.consumer(group, protocol, read_committed)
        consumer.subscribe([topic])

        def poll():
            records = [each for each in consumer.consume(50, 0.1) if each.error() is None]
            return [(each.partition(), each.offset(), each.value().decode()) for each in records]

        def commit():
            try:
                consumer.commit(asynchronous=False)
            except confluent_kafka.KafkaException as error:
                # Refused while the group rebalances: then somebody else is given the records once more.
                print(f"-- commit: {error}", flush=True)

        return PollingMember(poll, commit, consumer.close, take)

    def transactional(self, transactional_id):
        return Transactional(self.address, transactional_id)

    def transform(self, transactional_id, topic, output, count):
        producer = self.transactional(transactional_id)
        consumer = self.consumer(f"{transactional_id}-group", "classic", True)
        consumer.subscribe([topic])
        done = 0
        while done < count:
            records = [each for each in consumer.consume(10, 0.2) if each.error() is None]
            if not records:
                continue
            producer.begin()
            producer.send(output, 0, [f"out {each.value().decode()}" for each in records])
            producer.send_offsets(consumer.position(consumer.assignment()), consumer.consumer_group_metadata())
            producer.commit()
            done += len(records)
        consumer.close()

    def describe_group(self, group):
        found = self.admin.describe_consumer_groups([group])[group].result(20)
        return found.state.name.lower(), len(found.members)

    def list_groups(self):
        return [each.group_id for each in self.admin.list_consumer_groups().result(20).valid]

    def delete_group(self, group):
        self.admin.delete_consumer_groups([group])[group].result(20)

    def committed(self, group, topic, partitions):
        asked = ConsumerGroupTopicPartitions(group, [TopicPartition(topic, at) for at in range(partitions)])
        found = self.admin.list_consumer_group_offsets([asked])[group].result(20).topic_partitions
        return [max(each.offset, -1) for each in sorted(found, key=lambda each: each.partition)]

    def configs(self, topic):
        self.create_topic(topic, 1)
        resource = ConfigResource(confluent_kafka.admin.RESOURCE_TOPIC, topic)
        resource.add_incremental_config(confluent_kafka.admin.ConfigEntry(
            "retention.ms", "123456", incremental_operation=confluent_kafka.admin.AlterConfigOpType.SET))
        self.admin.incremental_alter_configs([resource])[resource].result(20)
        asked = ConfigResource(confluent_kafka.admin.RESOURCE_TOPIC, topic)
        equal(self.admin.describe_configs([asked])[asked].result(20)["retention.ms"].value, "123456", "retention.ms")


client = ConfluentKafka()
client.admin_cases = {"configs": lambda topic: client.configs(topic)}
run_scenario(client)
