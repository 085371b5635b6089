"""kafka-python."""

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.admin import ConfigResource, ConfigResourceType, KafkaAdminClient, NewTopic
from kafka.errors import CommitFailedError, KafkaError, RebalanceInProgressError

from scenario import Adapter, equal, PollingMember, run_scenario


# A poll that times out between JoinGroup and SyncGroup leaves kafka-python 3.0.12 without heartbeats or fetches for ever,
# though both were answered: longer than a rebalance takes.
POLL_MS = 2000


class Transactional:
    def __init__(self, address, transactional_id):
        self.producer = KafkaProducer(bootstrap_servers=address, transactional_id=transactional_id)
        self.producer.init_transactions()

    def begin(self):
        self.producer.begin_transaction()

    def send(self, topic, partition, values):
        answers = [self.producer.send(topic, value.encode(), partition=partition) for value in values]
        for answer in answers:
            answer.get(30)

    def commit(self):
        self.producer.commit_transaction()

    def abort(self):
        self.producer.abort_transaction()

    def close(self):
        self.producer.close(5)


class KafkaPython(Adapter):
    name = "kafka_python"

    def connect(self, address):
        self.address = address
        self.admin = KafkaAdminClient(bootstrap_servers=address)
        self.producers = {}

    def create_topic(self, topic, partitions):
        self.admin.create_topics([NewTopic(topic, partitions, 1)], wait_for_metadata=True)

    def delete_topic(self, topic):
        self.admin.delete_topics([topic])

    def list_topics(self):
        return [each if isinstance(each, str) else each["name"] for each in self.admin.list_topics()]

    def send(self, topic, partition, values, codec):
        if codec not in self.producers:
            self.producers[codec] = KafkaProducer(bootstrap_servers=self.address, acks="all", linger_ms=5,
                                                  compression_type=None if codec == "none" else codec)
        answers = [self.producers[codec].send(topic, value.encode(), partition=partition) for value in values]
        for answer in answers:
            answer.get(30)

    def end_offset(self, topic, partition):
        consumer = KafkaConsumer(bootstrap_servers=self.address)
        at = TopicPartition(topic, partition)
        try:
            return consumer.end_offsets([at])[at]
        finally:
            consumer.close()

    def consumer(self, topic, group, read_committed):
        return KafkaConsumer(
            topic, bootstrap_servers=self.address, group_id=group, auto_offset_reset="earliest",
            enable_auto_commit=False, session_timeout_ms=10_000, heartbeat_interval_ms=300, fetch_max_wait_ms=100,
            isolation_level="read_committed" if read_committed else "read_uncommitted")

    def join(self, group, topic, take, protocol="classic", read_committed=True):
        consumer = self.consumer(topic, group, read_committed)

        def poll():
            found = consumer.poll(timeout_ms=POLL_MS)
            return [(each.partition, each.offset, each.value.decode()) for records in found.values() for each in records]

        def commit():
            try:
                consumer.commit()
            except (CommitFailedError, RebalanceInProgressError) as error:
                # Refused while the group rebalances: then somebody else is given the records once more.
                print(f"-- commit: {error}", flush=True)

        return PollingMember(poll, commit, consumer.close, take)

    def transactional(self, transactional_id):
        return Transactional(self.address, transactional_id)

    def transform(self, transactional_id, topic, output, count):
        producer = self.transactional(transactional_id)
        consumer = self.consumer(topic, f"{transactional_id}-group", True)
        done = 0
        while done < count:
            found = consumer.poll(timeout_ms=POLL_MS, max_records=10)
            if not found:
                continue
            producer.begin()
            for at, records in found.items():
                producer.send(output, 0, [f"out {each.value.decode()}" for each in records])
                offsets = {at: OffsetAndMetadata(records[-1].offset + 1, "", -1)}
                producer.producer.send_offsets_to_transaction(offsets, consumer.group_metadata())
                done += len(records)
            producer.commit()
        consumer.close()
        producer.close()

    def describe_group(self, group):
        found = self.admin.describe_groups([group])[group]
        return found["group_state"].lower(), len(found["members"])

    def list_groups(self):
        return [each["group_id"] for each in self.admin.list_groups()]

    def delete_group(self, group):
        for error in self.admin.delete_groups([group]).values():
            if error not in (None, "OK"):
                raise KafkaError(error)

    def committed(self, group, topic, partitions):
        asked = [TopicPartition(topic, at) for at in range(partitions)]
        found = self.admin.list_group_offsets({group: asked})[group]
        return [found[at].offset if at in found else -1 for at in asked]

    def configs(self, topic):
        self.create_topic(topic, 1)
        self.admin.alter_configs([ConfigResource(ConfigResourceType.TOPIC, topic, {"retention.ms": "123456"})])
        found = self.admin.describe_configs([ConfigResource(ConfigResourceType.TOPIC, topic)])
        equal("123456" in str(found), True, "retention.ms is described")

    def cluster(self, _topic):
        equal(len(self.admin.describe_cluster()["brokers"]), 1, "brokers")


client = KafkaPython()
client.admin_cases = {
    "configs": lambda topic: client.configs(topic),
    "cluster": lambda topic: client.cluster(topic),
}
run_scenario(client)
