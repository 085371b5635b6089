/**
 * Groups of real consumers: a second member comes, one leaves, and every record is read by somebody, in a stable
 * group by one member alone. What was committed is there at the end.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { Consumer } from "@platformatic/kafka";
import { type Admin, Kafka, logLevel, type Producer } from "kafkajs";
import { hasProgram, Program } from "../../support/programs/process.ts";
import { type BrokerUnderTest, eventually, startBrokerUnderTest } from "../../support/clients/suite_broker.ts";
import { createKnownTopic } from "../../support/clients/kafkajs_topics.ts";

const PARTITIONS = 6;
const PER_PARTITION = 10;
const ROUND = PARTITIONS * PER_PARTITION;
/** So long that nobody is expelled because the machine was busy. */
const SESSION_MS = 45_000;
const HEARTBEAT_MS = 100;
/** A rebalance on a busy machine takes its time. */
const SOON_MS = 90_000;
const TIMEOUT_MS = 600_000;

/** One consumer of a group. */
interface Member {
  /** `partition:offset` of what it has read. */
  readonly seen: Set<string>;
  leave(): Promise<void>;
}

type StartMember = (address: string, groupId: string, topic: string) => Promise<Member>;

async function startKafkaJs(address: string, groupId: string, topic: string): Promise<Member> {
  const kafka = new Kafka({ clientId: "kafkajs", brokers: [address], logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({
    groupId,
    sessionTimeout: SESSION_MS,
    rebalanceTimeout: SESSION_MS,
    heartbeatInterval: HEARTBEAT_MS,
    maxWaitTimeInMs: 50,
  });
  const seen = new Set<string>();
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    autoCommitInterval: 100,
    eachMessage: async ({ partition, message }) => void seen.add(`${partition}:${message.offset}`),
  });
  return { seen, leave: () => consumer.disconnect() };
}

async function startPlatformatic(address: string, groupId: string, topic: string): Promise<Member> {
  const consumer = new Consumer({ clientId: "platformatic", groupId, bootstrapBrokers: [address] });
  const seen = new Set<string>();
  const stream = await consumer.consume({
    topics: [topic],
    mode: "committed",
    fallbackMode: "earliest",
    autocommit: true,
    sessionTimeout: SESSION_MS,
    rebalanceTimeout: SESSION_MS,
    heartbeatInterval: HEARTBEAT_MS,
    maxWaitTime: 50,
  });
  stream.on("data", ({ partition, offset }) => void seen.add(`${partition}:${offset}`));
  return {
    seen,
    async leave() {
      await stream.close();
      await consumer.close();
    },
  };
}

async function startKcat(address: string, groupId: string, topic: string): Promise<Member> {
  const settings = {
    "auto.offset.reset": "earliest",
    "session.timeout.ms": SESSION_MS,
    "heartbeat.interval.ms": HEARTBEAT_MS,
    "auto.commit.interval.ms": 100,
    "fetch.wait.max.ms": 50,
  };
  const flags = Object.entries(settings).flatMap(([name, value]) => ["-X", `${name}=${value}`]);
  const program = Program.start(["kcat", "-b", address, ...flags, "-q", "-u", "-f", "read %p:%o\\n", "-G", groupId, topic]);
  return {
    get seen() {
      return new Set([...program.output.matchAll(/^read (\d+:\d+)$/gm)].map(([, place]) => place!));
    },
    leave: async () => void (await program.stop()),
  };
}

const CLIENTS: readonly { name: string; start: StartMember; isThere: boolean }[] = [
  { name: "KafkaJS", start: startKafkaJs, isThere: true },
  { name: "@platformatic/kafka", start: startPlatformatic, isThere: true },
  { name: "kcat (librdkafka)", start: startKcat, isThere: hasProgram("kcat") },
];

describe("groups", () => {
  let broker: BrokerUnderTest;
  let admin: Admin;
  let producer: Producer;

  beforeAll(async () => {
    broker = await startBrokerUnderTest();
    const kafka = new Kafka({ clientId: "suite", brokers: [broker.address], logLevel: logLevel.NOTHING });
    admin = kafka.admin();
    // Kafka may not lead all partitions of a new topic yet: what is sent again must not be there twice.
    producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 });
    await Promise.all([admin.connect(), producer.connect()]);
  }, 300_000);

  afterAll(async () => {
    await producer?.disconnect();
    await admin?.disconnect();
    await broker?.finish().finally(Program.killAll);
  }, 180_000);

  /** Ten more records for each partition. */
  const produce = (topic: string): Promise<unknown> => {
    const messages = Array.from({ length: ROUND }, (_, index) => ({
      value: `v${index}`,
      partition: index % PARTITIONS,
    }));
    return producer.send({ topic, messages, acks: -1 });
  };
  const stableWith = async (groupId: string, count: number): Promise<void> => {
    const read = async () => (await admin.describeGroups([groupId])).groups[0]!;
    const isSo = ({ state, members }: Awaited<ReturnType<typeof read>>): boolean =>
      state === "Stable" && members.length === count;
    const group = await eventually(read, isSo, SOON_MS);
    expect({ state: group.state, members: group.members.length }).toEqual({ state: "Stable", members: count });
  };
  const all = async (rounds: number, ...members: Member[]): Promise<void> => {
    const read = async () => new Set(members.flatMap(({ seen }) => [...seen]));
    const isWhole = ({ size }: Set<string>): boolean => size === rounds * ROUND;
    expect((await eventually(read, isWhole, SOON_MS)).size).toBe(rounds * ROUND);
  };

  for (const { name, start, isThere } of CLIENTS) {
    test.skipIf(!isThere)(name, async () => {
      const topic = `g-${name.replace(/[^a-z]/gi, "")}`;
      const groupId = `${topic}-group`;
      await createKnownTopic(broker, admin, { topic, numPartitions: PARTITIONS, replicationFactor: 1 });
      await produce(topic);
      const first = await start(broker.address, groupId, topic);
      await all(1, first);

      const second = await start(broker.address, groupId, topic);
      await stableWith(groupId, 2);
      // A fetch that began before the rebalance may still bring records of this round.
      await produce(topic);
      await all(2, first, second);
      const before = [new Set(first.seen), new Set(second.seen)] as const;
      await produce(topic);
      await all(3, first, second);
      const news = [first.seen, second.seen].map((seen, index) => [...seen].filter((one) => !before[index]!.has(one)));
      const shares = news.map((places) => new Set(places.map((place) => place.split(":")[0])));
      // Three partitions each, none of them both.
      expect(shares.map(({ size }) => size)).toEqual([3, 3]);
      expect(shares[0]!.isDisjointFrom(shares[1]!)).toBe(true);

      await first.leave();
      await stableWith(groupId, 1);
      await produce(topic);
      await all(4, first, second);
      const ends = new Array<number>(PARTITIONS).fill(4 * PER_PARTITION);
      const committed = async () => {
        const [ofTopic] = await admin.fetchOffsets({ groupId, topics: [topic] });
        return ofTopic!.partitions.map(({ offset }) => Number(offset));
      };
      // Not every client finishes its commits when it leaves.
      await eventually(committed, (offsets) => offsets.every((offset) => offset === 4 * PER_PARTITION), SOON_MS);
      await second.leave();
      const { groups } = await admin.describeGroups([groupId]);
      expect(groups[0]).toMatchObject({ state: "Empty", members: [] });
      expect(await committed()).toEqual(ends);
    }, TIMEOUT_MS);
  }
});
