/** One or three controllers, and 200 simulated brokers. A third of the brokers die at once, and return. */
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../engine/core/wire/api/19_create_topics.ts";
import { ask, eventually } from "../../test/support/node/nodes.ts";
import { loopCpuSeconds, processMemory } from "../load/machine.ts";
import { TIMEOUT_MS, Trio } from "../nodes/trio.ts";
import { kindOf, quorumEpoch, range, secondsSince, tell } from "./large_run.ts";
import type { Figures, LargeRun } from "./large_run.ts";
import { SimulatedBroker } from "./simulated_broker.ts";
import { longestCollectionMs, probeStalls } from "./stall_probe.ts";

const BROKERS = 200;
const FIRST_ID = 100;
const TOPIC_PARTITIONS = 10;
const TOPICS_PER_REQUEST = 500;
const SESSION_S = 9;
const SAMPLED_TOPICS = 200;
/** A sole voter would otherwise begin as a single node, and restart when a broker registers. */
const AS_MEMBER = { "controller.listener.enable": "true" };

/** Each broker is in one of three racks, by its ID, and each partition has a replica in each. */
function replicasOf(number: number): number[] {
  const perRack = Math.floor(BROKERS / 3);
  return range(3).map((at) => {
    const rank = (Math.floor(number / 3) + at * Math.floor(number / BROKERS)) % perRack;
    return FIRST_ID + 3 * rank + ((number + at) % 3);
  });
}

async function createTopics(port: number, count: number): Promise<void> {
  for (let first = 0; first < count; first += TOPICS_PER_REQUEST) {
    const topics = range(Math.min(TOPICS_PER_REQUEST, count - first)).map((at) => ({
      name: `t${first + at}`,
      numPartitions: -1,
      replicationFactor: -1,
      configs: [],
      assignments: range(TOPIC_PARTITIONS).map((partitionIndex) => ({
        partitionIndex,
        brokerIds: replicasOf((first + at) * TOPIC_PARTITIONS + partitionIndex),
      })),
    }));
    const response = await ask(port, createTopicsRequest, createTopicsResponse, { topics, timeoutMs: TIMEOUT_MS });
    const failed = response.topics.find(({ errorCode }) => errorCode !== 0);
    if (failed !== undefined) throw new Error(`creating ${failed.name}: ${failed.errorMessage}`);
    if ((first + TOPICS_PER_REQUEST) % 20_000 === 0) tell(`${first + TOPICS_PER_REQUEST} topics`);
  }
}

/** Asks for a sample, and for a few topics at a time, so that the question is no load of its own. */
async function untilLed(port: number, topicCount: number, deadIds: ReadonlySet<number>): Promise<void> {
  for (let first = 0; first < SAMPLED_TOPICS; first += 10) {
    const topics = range(10).map((at) => ({ name: `t${Math.floor(((first + at) * topicCount) / SAMPLED_TOPICS)}` }));
    await eventually(async () => {
      const response = await ask(port, metadataRequest, metadataResponse, { topics });
      const isLed = response.topics.every(({ partitions }) =>
        partitions.every(({ leaderId }) => leaderId >= 0 && !deadIds.has(leaderId)),
      );
      if (!isLed) await Bun.sleep(100);
      return isLed;
    }, Boolean);
  }
}

export async function lostBrokers(run: LargeRun, voters: number): Promise<Figures> {
  const trio = await Trio.format({ ...(await kindOf(run)), voters, properties: AS_MEMBER });
  const nodes = trio.nodes.slice(0, voters);
  const brokers = range(BROKERS).map((at) => new SimulatedBroker(FIRST_ID + at));
  try {
    await Promise.all(nodes.map((node) => node.start()));
    const active = await trio.activeController();
    const epoch = await quorumEpoch(active.port);
    await Promise.all(brokers.map((broker) => broker.start(active.controllerPort)));
    await createTopics(active.port, run.partitions / TOPIC_PARTITIONS);
    // A broker's own record follows the changes of its partitions.
    const untilListed = (count: number) =>
      Promise.all(
        nodes.map(({ port }) =>
          eventually(
            () => Bun.sleep(100).then(() => ask(port, metadataRequest, metadataResponse, { topics: [] })),
            (response) => response.brokers.length === count + nodes.length,
          ),
        ),
      );
    await untilListed(BROKERS);
    const endProbes = await probeStalls(nodes);
    const marks = nodes.map(({ log }) => log.length);
    const dead = brokers.filter((_, at) => at % 3 === 2);
    const diedMs = performance.now();
    const usedS = loopCpuSeconds(active.pid);
    for (const broker of dead) broker.die();
    const expiredMs = diedMs + 1_000 * SESSION_S;
    const topicCount = run.partitions / TOPIC_PARTITIONS;
    const deadIds = new Set(dead.map(({ id }) => id));
    await Promise.all(nodes.map(({ port }) => untilLed(port, topicCount, deadIds)));
    const newLeadersS = secondsSince(expiredMs);
    await untilListed(BROKERS - dead.length);
    const failover = { newLeadersS, fencedS: secondsSince(expiredMs), loopCpuS: loopCpuSeconds(active.pid) - usedS };
    tell("the dead brokers are fenced");
    const returnedMs = performance.now();
    await Promise.all(dead.map((broker) => broker.start(active.controllerPort)));
    await untilListed(BROKERS);
    return {
      ...failover,
      returnS: secondsSince(returnedMs),
      elections: (await quorumEpoch(active.port)) - epoch,
      ...(await endProbes()),
      collectionMs: longestCollectionMs(nodes.map(({ log }, at) => log.slice(marks[at])).join()),
      residentMib: Math.round(processMemory(active.pid).residentMib),
    };
  } catch (error) {
    for (const { id, log } of nodes) tell(`node ${id}: ${log.replaceAll(/^\[GC.*\n/gm, "").slice(-2_000)}`);
    throw error;
  } finally {
    for (const broker of brokers) broker.die();
    await Promise.all(nodes.map((node) => node.kill()));
  }
}
