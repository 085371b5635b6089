"""aiokafka: an event loop on a thread of its own, which the scenario calls into."""

import asyncio
import threading

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType
from aiokafka.errors import CommitFailedError, for_code, IllegalStateError

from scenario import Adapter, check, equal, run_scenario

CALL_TIMEOUT_S = 60


class Loop:
    def __init__(self):
        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()

    def __call__(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result(CALL_TIMEOUT_S)

    def start(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop)


class Transactional:
    def __init__(self, call, address, transactional_id):
        self._call = call
        call(self._start(address, transactional_id))

    async def _start(self, address, transactional_id):
        self.producer = AIOKafkaProducer(bootstrap_servers=address, transactional_id=transactional_id)
        await self.producer.start()

    def begin(self):
        self._call(self.producer.begin_transaction())

    def send(self, topic, partition, values):
        self._call(self._send(topic, partition, values))

    async def _send(self, topic, partition, values):
        answers = [await self.producer.send(topic, value.encode(), partition=partition) for value in values]
        await asyncio.gather(*answers)

    def commit(self):
        self._call(self.producer.commit_transaction())

    def abort(self):
        self._call(self.producer.abort_transaction())

    def close(self):
        self._call(self.producer.stop())


class Member:
    def __init__(self, call, consumer, take):
        self._call = call
        self._consumer = consumer
        self._take = take
        self._stopping = False
        self._running = call.start(self._run())

    async def _run(self):
        while not self._stopping:
            found = await self._consumer.getmany(timeout_ms=100, max_records=50)
            for records in found.values():
                for each in records:
                    self._take(each.partition, each.offset, each.value.decode())
            if not found:
                continue
            try:
                await self._consumer.commit()
            except (CommitFailedError, IllegalStateError) as error:
                # Refused while the group rebalances: then somebody else is given the records once more.
                print(f"-- commit: {error}", flush=True)
        await self._consumer.stop()

    def leave(self):
        self._stopping = True
        self._running.result(CALL_TIMEOUT_S)


class AioKafka(Adapter):
    name = "aiokafka"
    # Its admin client has no call for it.
    delete_group = None

    def connect(self, address):
        self.address = address
        self.call = Loop()
        self.producers = {}
        self.call(self._connect())

    async def _connect(self):
        self.admin = AIOKafkaAdminClient(bootstrap_servers=self.address)
        await self.admin.start()

    def create_topic(self, topic, partitions):
        answer = self.call(self.admin.create_topics([NewTopic(topic, partitions, 1)]))
        for _name, code, *_rest in answer.topic_errors:
            if code != 0:
                raise for_code(code)()

    def delete_topic(self, topic):
        self.call(self.admin.delete_topics([topic]))

    def list_topics(self):
        return self.call(self.admin.list_topics())

    def send(self, topic, partition, values, codec):
        self.call(self._send(topic, partition, values, codec))

    async def _send(self, topic, partition, values, codec):
        if codec not in self.producers:
            self.producers[codec] = AIOKafkaProducer(bootstrap_servers=self.address, acks="all", linger_ms=5,
                                                     compression_type=None if codec == "none" else codec)
            await self.producers[codec].start()
        answers = [await self.producers[codec].send(topic, value.encode(), partition=partition) for value in values]
        await asyncio.gather(*answers)

    def end_offset(self, topic, partition):
        return self.call(self._end_offset(TopicPartition(topic, partition)))

    async def _end_offset(self, at):
        consumer = AIOKafkaConsumer(bootstrap_servers=self.address)
        await consumer.start()
        try:
            return (await consumer.end_offsets([at]))[at]
        finally:
            await consumer.stop()

    async def _consumer(self, topic, group, read_committed):
        consumer = AIOKafkaConsumer(
            topic, bootstrap_servers=self.address, group_id=group, auto_offset_reset="earliest",
            enable_auto_commit=False, session_timeout_ms=10_000, heartbeat_interval_ms=300, fetch_max_wait_ms=100,
            isolation_level="read_committed" if read_committed else "read_uncommitted")
        await consumer.start()
        return consumer

    def join(self, group, topic, take, protocol="classic", read_committed=True):
        return Member(self.call, self.call(self._consumer(topic, group, read_committed)), take)

    def transactional(self, transactional_id):
        return Transactional(self.call, self.address, transactional_id)

    def transform(self, transactional_id, topic, output, count):
        producer = self.transactional(transactional_id)
        self.call(self._transform(producer.producer, topic, output, f"{transactional_id}-group", count))
        producer.close()

    async def _transform(self, producer, topic, output, group, count):
        consumer = await self._consumer(topic, group, True)
        done = 0
        while done < count:
            found = await consumer.getmany(timeout_ms=200, max_records=10)
            for at, records in found.items():
                async with producer.transaction():
                    for each in records:
                        await producer.send(output, f"out {each.value.decode()}".encode(), partition=0)
                    await producer.send_offsets_to_transaction({at: records[-1].offset + 1}, group)
                done += len(records)
        await consumer.stop()

    def describe_group(self, group):
        [answer] = self.call(self.admin.describe_consumer_groups([group]))
        _error, _group, state, _type, _protocol, members, *_rest = answer.groups[0]
        return state.lower(), len(members)

    def list_groups(self):
        return [each[0] for each in self.call(self.admin.list_consumer_groups())]

    def committed(self, group, topic, partitions):
        asked = [TopicPartition(topic, at) for at in range(partitions)]
        found = self.call(self.admin.list_consumer_group_offsets(group, partitions=asked))
        return [found[at].offset if at in found else -1 for at in asked]

    def configs(self, topic):
        self.create_topic(topic, 1)
        resource = ConfigResource(ConfigResourceType.TOPIC, topic, {"retention.ms": "123456"})
        self.call(self.admin.alter_configs([resource]))
        found = self.call(self.admin.describe_configs([ConfigResource(ConfigResourceType.TOPIC, topic)]))
        check("123456" in str(found), "retention.ms is described")

    def cluster(self, _topic):
        equal(len(self.call(self.admin.describe_cluster())["brokers"]), 1, "brokers")


client = AioKafka()
client.admin_cases = {
    "configs": lambda topic: client.configs(topic),
    "cluster": lambda topic: client.cluster(topic),
}
run_scenario(client)
