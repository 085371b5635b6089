/**
 * Runs every kind of client on a mixed cluster of Apache Kafka and Millrace while each broker is stopped, killed
 * and frozen, and one is replaced by the other kind. No client may see an error, and no acknowledged record may be lost
 * or duplicated. Coordinators must keep their state as they move between kinds, so no group rebalances.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../../../engine/core/wire/api/45_alter_partition_reassignments.ts";
import {
  consumerGroupDescribeRequest,
  consumerGroupDescribeResponse,
} from "../../../../engine/core/wire/api/69_consumer_group_describe.ts";
import {
  shareGroupDescribeRequest,
  shareGroupDescribeResponse,
} from "../../../../engine/core/wire/api/77_share_group_describe.ts";
import {
  streamsGroupDescribeRequest,
  streamsGroupDescribeResponse,
} from "../../../../engine/core/wire/api/89_streams_group_describe.ts";
import { javaCommand, obtainJava } from "../../conformance/java/obtain.ts";
import { startController } from "../../../support/programs/kafka_cluster.ts";
import { Program } from "../../../support/programs/process.ts";
import { BrokerSlot } from "../../../support/programs/broker_slot.ts";
import type { ServingKind } from "../../../support/programs/serving.ts";
import { whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 1_500_000;
/** This timeout only guards against hangs. */
const PATIENCE_MS = 600_000;
const FREEZE_MS = 20_000;
const LOOK_MS = 100;
const HEAP_MEGABYTES = 512;
/** The progress that each client must make between faults. */
const SOME = 50;

const WHY_NOT = whyNoKafka() ?? (await obtainJava(console.error));
if (WHY_NOT !== null) console.error(`skipped: faults of a cluster with kafka: ${WHY_NOT}`);

const root = mkdtempSync(join(tmpdir(), "millrace-faults-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

const COMMON = {
  "min.insync.replicas": "2",
  "default.replication.factor": "3",
  "offsets.topic.num.partitions": "1",
  "offsets.topic.replication.factor": "3",
  "transaction.state.log.num.partitions": "1",
  "transaction.state.log.replication.factor": "3",
  "transaction.state.log.min.isr": "2",
  "share.coordinator.state.topic.num.partitions": "1",
  "share.coordinator.state.topic.replication.factor": "3",
  "share.coordinator.state.topic.min.isr": "2",
  "group.initial.rebalance.delay.ms": "0",
  "group.streams.initial.rebalance.delay.ms": "0",
  "broker.heartbeat.interval.ms": "500",
  "replica.lag.time.max.ms": "5000",
};
/** Leadership returns to the preferred replica as soon as it is back. */
const CONTROLLER = {
  ...COMMON,
  "broker.session.timeout.ms": "3000",
  "leader.imbalance.check.interval.seconds": "1",
  "leader.imbalance.per.broker.percentage": "0",
};
/** The coordinating brokers in order of preference. Broker 1 is Kafka; the others are Millrace. */
const COORDINATORS: Readonly<Record<string, readonly number[]>> = {
  __consumer_offsets: [1, 2, 3],
  __share_group_state: [1, 3, 2],
  __transaction_state: [2, 1, 3],
};

/** The clients of EveryClient.java. */
class Clients {
  readonly #program: Program;

  static async start(servers: string, stateDir: string): Promise<Clients> {
    const program = Program.start([...javaCommand("EveryClient", HEAP_MEGABYTES), servers, stateDir], {
      stdin: "pipe",
    });
    await program.waitFor(/^running$/m, PATIENCE_MS);
    return new Clients(program);
  }

  private constructor(program: Program) {
    this.#program = program;
  }

  get told(): string {
    return this.#program.output
      .split("\n")
      .filter((line) => !line.startsWith("progress"))
      .join("\n");
  }

  #progress(): number[] {
    const last = this.#program.output
      .slice(-1_000)
      .match(/^progress \d+ \d+ \d+ \d+$/gm)
      ?.at(-1);
    return last?.split(" ").slice(1).map(Number) ?? [0, 0, 0, 0];
  }

  /** Resolves when every client has advanced by `SOME`. */
  async goOn(): Promise<void> {
    const before = this.#progress();
    while (this.#progress().some((done, at) => done < before[at]! + SOME)) await Bun.sleep(LOOK_MS);
  }

  async finish(): Promise<{ readonly totals: number[]; readonly problems: number; readonly first: string }> {
    this.#program.write("finish\n");
    const [, totals, problems, first] = await this.#program.waitFor(/^verdict ([\d ]+) (\d+) (.*)$/m, PATIENCE_MS);
    return { totals: totals!.split(" ").map(Number), problems: Number(problems), first: first! };
  }
}

async function ask<Response>(slot: BrokerSlot, question: (client: Client) => Promise<Response>): Promise<Response> {
  const client = await Client.connect({ host: "127.0.0.1", port: slot.port, clientId: "look" });
  try {
    return await question(client);
  } finally {
    client.close();
  }
}

const topicsAt = (slot: BrokerSlot) =>
  ask(slot, async (client) => {
    const { topics } = await client.call({ request: metadataRequest, response: metadataResponse }, { topics: null });
    return topics;
  });
type Topics = Awaited<ReturnType<typeof topicsAt>>;

async function until(slot: BrokerSlot, holds: (topics: Topics) => boolean): Promise<void> {
  while (!holds(await topicsAt(slot))) await Bun.sleep(LOOK_MS);
}

/** Returns the coordinator topics whose preferred leader is this broker. */
const ofBroker = (id: number) => Object.keys(COORDINATORS).filter((topic) => COORDINATORS[topic]![0] === id);
const leaderOf = (topics: Topics, topic: string) => topics.find(({ name }) => name === topic)!.partitions[0]!.leaderId;
const isWhole = (topics: Topics) =>
  topics.every(({ partitions }) => partitions.every(({ isrNodes }) => isrNodes.length === 3)) &&
  Object.entries(COORDINATORS).every(([topic, [first]]) => leaderOf(topics, topic) === first);

async function orderCoordinators(slot: BrokerSlot): Promise<void> {
  const topics = Object.entries(COORDINATORS).map(([name, replicas]) => ({
    name,
    partitions: [{ partitionIndex: 0, replicas: [...replicas] }],
  }));
  const calls = { request: alterPartitionReassignmentsRequest, response: alterPartitionReassignmentsResponse };
  const { errorCode, responses } = await ask(slot, (client) => client.call(calls, { topics }));
  expect([errorCode, ...responses.flatMap(({ partitions }) => partitions.map((one) => one.errorCode))]).toEqual([
    0, 0, 0, 0,
  ]);
}

/** Returns each group's members and epochs. The epochs change if a coordinator loses state. */
const groupsAt = (slot: BrokerSlot) =>
  ask(slot, async (client) => {
    const consumers = { request: consumerGroupDescribeRequest, response: consumerGroupDescribeResponse };
    const shares = { request: shareGroupDescribeRequest, response: shareGroupDescribeResponse };
    const streams = { request: streamsGroupDescribeRequest, response: streamsGroupDescribeResponse };
    const responses = await Promise.all([
      client.call(consumers, { groupIds: ["workers"], includeAuthorizedOperations: false }),
      client.call(shares, { groupIds: ["sharers"], includeAuthorizedOperations: false }),
      client.call(streams, { groupIds: ["counter"], includeAuthorizedOperations: false }),
    ]);
    return responses.map(({ groups: [group] }) => ({
      state: group!.groupState,
      epoch: group!.groupEpoch,
      members: group!.members.map(({ memberEpoch, memberId }) => `${memberId} ${memberEpoch}`).sort(),
    }));
  });

/** Waits until every member has its target assignment. */
async function settledGroups(slot: BrokerSlot): ReturnType<typeof groupsAt> {
  for (;;) {
    const groups = await groupsAt(slot);
    if (groups.every(({ state }) => state === "Stable")) return groups;
    await Bun.sleep(LOOK_MS);
  }
}

test.skipIf(WHY_NOT !== null)(
  "faults of both kinds of brokers reach no client",
  async () => {
    const controller = await startController(root, CONTROLLER);
    const slots = await Promise.all([1, 2, 3].map((id) => BrokerSlot.create(root, controller, id, COMMON)));
    const [one, two, three] = slots as [BrokerSlot, BrokerSlot, BrokerSlot];
    await Promise.all([one.start("kafka"), two.start("millrace"), three.start("millrace")]);
    const clients = await Clients.start(slots.map(({ address }) => address).join(), join(root, "state"));

    /** Waits for recovery as another broker sees it, because `away` may still have stale metadata. */
    const settle = async (away: BrokerSlot): Promise<void> => {
      await until(
        slots.find((each) => each !== away)!,
        isWhole,
      );
      await clients.goOn();
    };
    /** Freezes a broker, and runs `meanwhile` once its coordinators have moved to the others. */
    const freeze = async (slot: BrokerSlot, meanwhile: () => Promise<void>): Promise<void> => {
      slot.freeze();
      await Promise.all([
        Bun.sleep(FREEZE_MS),
        (async () => {
          const other = slots.find((each) => each !== slot)!;
          await until(other, (topics) => ofBroker(slot.id).every((topic) => leaderOf(topics, topic) !== slot.id));
          await meanwhile();
        })(),
      ]);
      slot.thaw();
      await settle(slot);
    };
    const stop = async (slot: BrokerSlot, next: ServingKind = slot.kind!): Promise<void> => {
      await slot.stop();
      await slot.start(next);
    };
    const kill = async (slot: BrokerSlot): Promise<void> => {
      await slot.kill();
      await slot.start(slot.kind!);
    };

    await orderCoordinators(two);
    await settle(one);
    const before = await settledGroups(one);
    await freeze(one, async () => {
      await stop(two);
      await kill(three);
    });
    await freeze(two, async () => {
      await stop(one);
      await kill(one);
    });
    await freeze(three, () => kill(two));
    await stop(three, "kafka");
    await settle(three);
    const after = await settledGroups(one);

    const { first, problems, totals } = await clients.finish();
    expect({ first, problems }, clients.told).toEqual({ first: "", problems: 0 });
    expect(new Set(totals).size).toBe(1);
    expect(after).toEqual(before);
  },
  TIMEOUT_MS,
);
