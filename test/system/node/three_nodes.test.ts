/** A cluster of three combined nodes loses no acknowledged record when any one node dies. */
import { afterAll, expect, test } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../../engine/core/wire/api/55_describe_quorum.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import type { WholeNode } from "../../support/node/nodes.ts";
import { Writer } from "../../support/node/writer.ts";

const TIMEOUT_MS = 300_000;
const ALL = "broker,controller";
const nodes = new Nodes([ALL, ALL, ALL], {
  "min.insync.replicas": "2",
  "default.replication.factor": "3",
  // The cluster must detect a dead broker without waiting for its session to expire.
  "broker.session.timeout.ms": "600000",
});
afterAll(() => nodes.remove());

/** Uses the controller listener, which responds even when no broker is in service. */
async function activeController(): Promise<WholeNode> {
  const alive = nodes.all.filter(({ isRunning }) => isRunning);
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }];
  for (const node of alive) {
    const response = await node.ask(describeQuorumRequest, describeQuorumResponse, { topics }, node.controllerPort);
    const leader = nodes.all[(response.topics[0]?.partitions[0]?.leaderId ?? 0) - 1];
    if (response.errorCode === ErrorCode.NONE && leader?.isRunning === true) return leader;
  }
  throw new Error("nobody leads");
}

function create(name: string): Promise<unknown> {
  const topic = { name, numPartitions: 3, replicationFactor: 3, assignments: [], configs: [] };
  return eventually(
    () =>
      nodes.all
        .find(({ isRunning }) => isRunning)!
        .ask(createTopicsRequest, createTopicsResponse, { topics: [topic], timeoutMs: 9_000 }),
    ({ topics }) => topics[0]!.errorCode === ErrorCode.NONE || topics[0]!.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS,
  );
}

function allInSync(name: string) {
  return eventually(
    () => nodes.node(1).ask(metadataRequest, metadataResponse, { topics: [{ name }], allowAutoTopicCreation: false }),
    ({ topics }) =>
      topics[0]!.partitions.length === 3 && topics[0]!.partitions.every(({ isrNodes }) => isrNodes.length === 3),
  );
}

test(
  "lose nothing while the active controller dies, and then another one",
  async () => {
    await nodes.startAll();
    await create("first");
    await allInSync("first");
    const ports = nodes.all.map(({ port }) => port);
    const writers = [0, 1, 2].map((partition) => new Writer(ports, "first", partition));
    const goOn = () => Promise.all(writers.map((writer) => writer.goesOn()));
    await goOn();
    for (let round = 1; round <= 2; round++) {
      const active = await eventually(activeController);
      await active.kill();
      await goOn();
      await create(`round-${round}`);
      await active.start();
      await allInSync("first");
      await goOn();
    }
    await Promise.all(writers.map((writer) => writer.stop()));
    expect(await Promise.all(writers.map((writer) => writer.lost()))).toEqual([[], [], []]);
    await nodes.node(1).stop();
  },
  TIMEOUT_MS,
);
