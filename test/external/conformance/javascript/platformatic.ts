/** @platformatic/kafka, run by Bun, with both group protocols. */
import { once } from "node:events";
import {
  Admin,
  ConfigResourceTypes,
  Connection,
  Consumer,
  consumerGroupDescribeV0,
  FindCoordinatorKeyTypes,
  IncrementalAlterConfigOperationTypes,
  type Message,
  Producer,
  stringDeserializers,
  stringSerializers,
} from "@platformatic/kafka";
import {
  check,
  type ClientAdapter,
  CODECS,
  deferred,
  equal,
  fails,
  type JoinOptions,
  type Member,
  pause,
  runScenario,
  type TransactionalProducer,
  until,
} from "./scenario.ts";

const LATEST = -1n;
const READ_COMMITTED = 1;
const SESSION = { sessionTimeout: 10_000, rebalanceTimeout: 10_000, heartbeatInterval: 200 };

/** The default waits a second after each "not yet", which every transaction may hear. */
const PATIENCE = { retries: 20, retryDelay: 50 };

const NOBODY_YET = { producerId: -1n, producerEpoch: -1 };

type TextConsumer = Consumer<string, string, string, string>;
type TextProducer = Producer<string, string, string, string>;
type TextMessage = Message<string, string, string, string>;

let bootstrapBrokers: string[];
let admin: Admin;
let producer: TextProducer;

function newProducer(options: object): TextProducer {
  return new Producer({ clientId: "conformance", bootstrapBrokers, serializers: stringSerializers, ...PATIENCE, ...options });
}

/** The client reads `groupProtocol` only in its constructor; `consume()` ignores it. */
function newConsumer(groupId: string, protocol: JoinOptions["protocol"]): TextConsumer {
  return new Consumer({
    clientId: "conformance",
    bootstrapBrokers,
    groupId,
    deserializers: stringDeserializers,
    ...PATIENCE,
    ...(protocol === "consumer" ? { groupProtocol: protocol } : SESSION),
  });
}

const asMessages = (topic: string, partition: number, values: readonly string[]) =>
  values.map((value) => ({ topic, partition, value }));

/** Calls `handle` for one message after the other, until the consumer is closed. */
async function consume(
  consumer: TextConsumer,
  topic: string,
  { readCommitted }: Pick<JoinOptions, "readCommitted">,
  handle: (message: TextMessage) => Promise<void>,
): Promise<Member> {
  const stream = await consumer.consume({
    topics: [topic],
    mode: "committed",
    fallbackMode: "earliest",
    autocommit: false,
    maxWaitTime: 100,
    isolationLevel: readCommitted ? READ_COMMITTED : 0,
  });
  const working = (async () => {
    for await (const message of stream) await handle(message as TextMessage);
  })();
  return {
    async leave() {
      await Promise.race([stream.close(), once(stream, "close")]);
      await working;
      // A rejoin that close() interrupts emits an error. Without a listener it is thrown, and close() never resolves.
      consumer.on("error", (error) => console.error(`while leaving ${consumer.groupId}: ${error.message}`));
      await consumer.close();
    },
  };
}

async function join(groupId: string, topic: string, options: JoinOptions): Promise<Member> {
  const consumer = newConsumer(groupId, options.protocol);
  const member = await consume(consumer, topic, options, async (message) => {
    options.take({ partition: message.partition, offset: Number(message.offset), value: message.value });
    // The client still delivers buffered records of a revoked partition. Their commit would rewind the new owner's offset.
    if (!consumer.assignments?.some(({ partitions }) => partitions.includes(message.partition))) return;
    // Refused while the group rebalances: then somebody else is given the record once more.
    await Promise.resolve(message.commit()).catch(() => {});
  });
  await until(`the broker lists a group of type ${options.protocol}`, 10_000, () => hasType(groupId, options.protocol));
  return member;
}

async function hasType(groupId: string, type: JoinOptions["protocol"]): Promise<boolean> {
  return (await admin.listGroups({ types: [type] })).has(groupId);
}

/** `Admin` only sends DescribeGroups, which covers classic groups. */
async function describeConsumerGroup(groupId: string): ReturnType<ClientAdapter["describeGroup"]> {
  const [coordinator] = await admin.findCoordinator({ keyType: FindCoordinatorKeyTypes.GROUP, keys: [groupId] });
  const connection = new Connection("conformance");
  await connection.connect(coordinator!.host, coordinator!.port);
  try {
    const [group] = (await consumerGroupDescribeV0.api.async(connection, [groupId], false)).groups;
    return { state: group!.groupState, members: group!.members.length };
  } finally {
    await connection.close();
  }
}

/**
 * The client claims to be producer 0 unless told that it is nobody yet, and so a second producer of an id is
 * fenced. While its predecessor's transaction is on the way out it does not ask a second time by itself.
 */
async function begin(own: TextProducer): ReturnType<TextProducer["beginTransaction"]> {
  for (let left = 100; ; left--) {
    try {
      return await own.beginTransaction(NOBODY_YET);
    } catch (error) {
      if (left === 0 || !/CONCURRENT_TRANSACTIONS/.test(Bun.inspect(error))) throw error;
      await pause(50);
    }
  }
}

async function transactional(id: string): Promise<TransactionalProducer> {
  const own = newProducer({ transactionalId: id, idempotent: true });
  return {
    begin: async () => {
      const transaction = await begin(own);
      return {
        send: async (topic, partition, values) =>
          void (await transaction.send({ messages: asMessages(topic, partition, values) })),
        commit: () => transaction.commit(),
        abort: () => transaction.abort(),
      };
    },
    close: () => own.close(),
  };
}

async function transform(id: string, topic: string, output: string, count: number): Promise<void> {
  const consumer = newConsumer(`${id}-group`, "classic");
  const own = newProducer({ transactionalId: id, idempotent: true });
  const done = deferred();
  let seen = 0;
  const handle = async (message: TextMessage): Promise<void> => {
    const transaction = await own.beginTransaction();
    await transaction.addConsumer(consumer);
    await transaction.send({ messages: asMessages(output, 0, [`out ${message.value}`]) });
    await transaction.addOffset(message);
    await transaction.commit();
    if (++seen === count) done.resolve();
  };
  const member = await consume(consumer, topic, { readCommitted: true }, (message) =>
    handle(message).catch((error: unknown) => {
      done.reject(error);
      throw error;
    }));
  await done.promise;
  await member.leave();
  await own.close();
}

const client: ClientAdapter = {
  name: "platformatic",
  codecs: CODECS,
  protocols: ["classic", "consumer"],
  tellsAbortsApart: false,
  async connect(address) {
    bootstrapBrokers = [address];
    admin = new Admin({ clientId: "conformance", bootstrapBrokers, retries: 5 });
    producer = newProducer({});
  },
  async close() {
    await Promise.all([admin.close(), producer.close()]);
  },
  async createTopic(topic, partitions) {
    await admin.createTopics({ topics: [topic], partitions, replicas: 1 });
  },
  deleteTopic: (topic) => admin.deleteTopics({ topics: [topic] }),
  listTopics: () => admin.listTopics(),
  async send(topic, partition, values, codec) {
    await producer.send({ messages: asMessages(topic, partition, values), compression: codec, acks: -1 });
  },
  async endOffset(topic, partition) {
    const [found] = await admin.listOffsets({
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: LATEST }] }],
    });
    return Number(found!.partitions[0]!.offset);
  },
  join,
  transactional,
  transform,
  async describeGroup(groupId) {
    if (await hasType(groupId, "consumer")) return describeConsumerGroup(groupId);
    const group = (await admin.describeGroups({ groups: [groupId] })).get(groupId)!;
    return { state: group.state, members: group.members.size };
  },
  listGroups: async () => [...(await admin.listGroups({ types: ["classic", "consumer"] })).keys()],
  deleteGroup: (groupId) => admin.deleteGroups({ groups: [groupId] }),
  async committed(groupId, topic, partitions) {
    const [group] = await admin.listConsumerGroupOffsets({ groups: [groupId] });
    const offsets = new Array<number>(partitions).fill(-1);
    for (const each of group!.topics) {
      if (each.name !== topic) continue;
      for (const { partitionIndex, committedOffset } of each.partitions) offsets[partitionIndex] = Number(committedOffset);
    }
    return offsets;
  },
  admin: {
    async configs(topic) {
      await client.createTopic(topic, 1);
      const resource = { resourceType: ConfigResourceTypes.TOPIC, resourceName: topic };
      await admin.incrementalAlterConfigs({
        resources: [{ ...resource, configs: [{ name: "retention.ms", configOperation: IncrementalAlterConfigOperationTypes.SET, value: "123456" }] }],
      });
      const described = await admin.describeConfigs({ resources: [{ ...resource, configurationKeys: ["retention.ms"] }] });
      equal(described[0]!.configs[0]!.value, "123456", "retention.ms");
    },
    async "partitions-and-records"(topic) {
      await client.createTopic(topic, 1);
      await admin.createPartitions({ topics: [{ name: topic, count: 3 }] });
      await client.send(topic, 0, ["a", "b", "c"], "none");
      await admin.deleteRecords({ topics: [{ name: topic, partitions: [{ partition: 0, offset: 2n }] }] });
      equal(await client.endOffset(topic, 2), 0, "end of a new partition");
    },
    async "group-offsets"(topic) {
      await client.createTopic(topic, 2);
      const groupId = `${topic}-group`;
      await admin.alterConsumerGroupOffsets({
        groupId,
        topics: [{ name: topic, partitionOffsets: [{ partition: 1, offset: 7n }] }],
      });
      equal(await client.committed(groupId, topic, 2), [-1, 7], "set by hand");
      await admin.deleteConsumerGroupOffsets({ groupId, topics: [{ name: topic, partitionIndexes: [1] }] });
      equal(await client.committed(groupId, topic, 2), [-1, -1], "deleted");
    },
    async quotas(topic) {
      const entities = [{ entityType: "client-id" as const, entityName: topic }];
      const alter = (remove: boolean) => admin.alterClientQuotas({
        entries: [{ entities, ops: [{ key: "producer_byte_rate", value: 1e9, remove }] }],
        validateOnly: false,
      } as unknown as Parameters<Admin["alterClientQuotas"]>[0]);
      await alter(false);
      await alter(true);
    },
    async "log-dirs"(topic) {
      await client.createTopic(topic, 1);
      await client.send(topic, 0, ["a"], "none");
      const found = await admin.describeLogDirs({ topics: [{ name: topic, partitions: [0] }] });
      check(found.length === 1, "one broker");
    },
    async "acls-disabled"() {
      await fails("describeAcls", () => admin.describeAcls({
        filter: { resourceType: 1, resourceName: null, resourcePatternType: 1, principal: null, host: null, operation: 1, permissionType: 1 },
      } as unknown as Parameters<Admin["describeAcls"]>[0]));
    },
  },
};

await runScenario(client);
