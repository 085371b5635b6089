/** Inspects leaders, ISRs and log contents, as an operator would. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../../../engine/core/wire/api/55_describe_quorum.ts";
import { eventually } from "../../../support/node/nodes.ts";
import { COME_AGAIN, TOPIC, readCommitted } from "../../../simulation/actors/actors.ts";
import type { Caller } from "../../../simulation/actors/caller.ts";
import { type Seen, Violation } from "../../../simulation/history.ts";
import { problemsIn } from "../../../support/programs/millrace.ts";
import { PARTITIONS, callerOf } from "./clients.ts";
import type { Machine } from "./machine.ts";

const FETCH_BY_NAME = 12;
const LOOK_MS = 150;

export class Inspector {
  /** Describes what the inspector is waiting for. */
  missing = "";
  readonly #machines: readonly Machine[];
  readonly #caller: Caller;

  constructor(machines: readonly Machine[]) {
    this.#machines = machines;
    this.#caller = callerOf(
      "inspector",
      machines.map(({ host }) => host),
    );
  }

  async createTopic(): Promise<void> {
    const assignments = PARTITIONS.map((index) => ({
      partitionIndex: index,
      brokerIds: this.#replicasOf(index).map(({ id }) => id),
    }));
    // The simulation's clients give all records a fixed timestamp far in the past.
    const configs = [
      { name: "message.timestamp.type", value: "LogAppendTime" },
      { name: "segment.ms", value: "20000" },
    ];
    const body = { topics: [{ name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments, configs }] };
    await eventually(
      () => this.#caller.anybody({ request: createTopicsRequest, response: createTopicsResponse }, body),
      ({ topics }) =>
        topics[0]!.errorCode === ErrorCode.NONE || topics[0]!.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS,
    );
  }

  async activeController(): Promise<number> {
    const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }];
    return eventually(
      async () => {
        const response = await this.#caller.anybody(
          { request: describeQuorumRequest, response: describeQuorumResponse },
          { topics },
        );
        return response.topics[0]?.partitions[0]?.leaderId ?? -1;
      },
      (id) => id > 0,
    );
  }

  /** Waits until every node reports all brokers live and all ISRs full. */
  async untilWhole(): Promise<void> {
    do {
      await Bun.sleep(LOOK_MS);
      const said = await Promise.all(
        this.#machines.map(({ host }) => this.#missingAt(host).catch((error: Error) => [error.message])),
      );
      this.missing = said.flat().join("; ");
    } while (this.missing !== "");
  }

  /** Reads the whole partition with read_committed, waiting for open transactions to end. */
  async read(partition: number): Promise<Seen[]> {
    const all: Seen[] = [];
    for (let offset = 0; ;) {
      const found = await eventually(
        () => this.#fetch(partition, offset),
        ({ errorCode }) => !COME_AGAIN.has(errorCode),
      );
      if (found.errorCode !== ErrorCode.NONE)
        throw new Violation(`${partition}:${offset} cannot be read: error ${found.errorCode}`);
      const { next, records } = readCommitted(
        found.records ?? new Uint8Array(),
        found.abortedTransactions ?? [],
        offset,
      );
      all.push(...records);
      offset = next;
      if (offset >= found.highWatermark) return all;
      this.missing = `partition ${partition} is read to ${offset}, stable to ${found.lastStableOffset}, and ends at ${found.highWatermark}`;
    }
  }

  /** Validates every data directory and checks that replicas are byte-identical. The nodes must be stopped. */
  async checkFiles(): Promise<void> {
    for (const { dataDir, id } of this.#machines) {
      const problems = await problemsIn(dataDir);
      if (problems !== "") throw new Violation(`the directory of node ${id}: ${problems}`);
    }
    for (const partition of PARTITIONS) {
      const logs = this.#replicasOf(partition).map(({ dataDir }) => logBytes(join(dataDir, `${TOPIC}-${partition}`)));
      if (logs.every((log) => log.equals(logs[0]!))) continue;
      throw new Violation(
        `the replicas of partition ${partition} differ: ${logs.map(({ length }) => length).join(", ")} bytes`,
      );
    }
  }

  #replicasOf(partition: number): Machine[] {
    return [0, 1, 2].map((at) => this.#machines[(partition + at) % this.#machines.length]!);
  }

  async #missingAt(host: string): Promise<string[]> {
    const { brokers, topics } = await this.#caller.ask(
      host,
      { request: metadataRequest, response: metadataResponse },
      { topics: null },
    );
    if (brokers.length < this.#machines.length)
      return [`${host} knows of nodes ${brokers.map(({ nodeId }) => nodeId).join()} alone`];
    return topics.flatMap(({ name, partitions }) =>
      partitions
        .filter(({ isrNodes, leaderId, replicaNodes }) => leaderId < 0 || isrNodes.length < replicaNodes.length)
        .map(
          ({ isrNodes, leaderId, partitionIndex }) =>
            `${host}: ${name}-${partitionIndex} led by ${leaderId}, in sync ${isrNodes.join()}`,
        ),
    );
  }

  async #fetch(partition: number, fetchOffset: number) {
    this.#caller.lookElsewhere(TOPIC, partition);
    const host = await this.#caller.leaderOf(TOPIC, partition);
    const topics = [{ topic: TOPIC, partitions: [{ partition, fetchOffset, partitionMaxBytes: 1 << 20 }] }];
    const body = { maxWaitMs: 100, minBytes: 1, isolationLevel: 1, topics };
    const response = await this.#caller.ask(
      host,
      { request: fetchRequest, response: fetchResponse },
      body,
      FETCH_BY_NAME,
    );
    return response.responses[0]!.partitions[0]!;
  }
}

function logBytes(dir: string): Buffer {
  const names = readdirSync(dir)
    .filter((name) => name.endsWith(".log"))
    .sort();
  return Buffer.concat(names.map((name) => readFileSync(join(dir, name))));
}
