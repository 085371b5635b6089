/** Three nodes with replicated partitions are restarted one by one, while a few partitions are written to. */
import type { Client } from "../../engine/cluster/client/client.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { ask, eventually } from "../../test/support/node/nodes.ts";
import { processMemory } from "../load/machine.ts";
import { connect, oneRecord } from "../load/many_partitions.ts";
import { Trio } from "../nodes/trio.ts";
import { kindOf, quorumEpoch, range, secondsSince, tell } from "./large_run.ts";
import type { Figures, LargeRun } from "./large_run.ts";
import { longestCollectionMs, probeStalls } from "./stall_probe.ts";

const TOPIC_PARTITIONS = 100;
const WRITERS = 12;
const WRITE_PAUSE_MS = 50;
const RETRY_MS = 20;
const PRODUCE = { request: produceRequest, response: produceResponse };
const PRODUCE_BY_NAME = 9;
const RECORD = oneRecord(100);

/** Whether every partition has acknowledged one record. */
async function produce(client: Client, name: string, indexes: readonly number[]): Promise<boolean> {
  const topicData = [{ name, partitionData: indexes.map((index) => ({ index, records: [RECORD] })) }];
  const { responses } = await client.call(PRODUCE, { acks: -1, timeoutMs: 30_000, topicData }, PRODUCE_BY_NAME);
  return responses[0]!.partitionResponses.every(({ errorCode }) => errorCode === 0);
}

/** Tries one node after the other, so that no client's metadata cache counts. Resolves to the longest wait. */
async function keepWriting(trio: Trio, topic: string, index: number, isDone: () => boolean): Promise<number> {
  let longestMs = 0;
  let node = trio.nodes[0]!;
  let client: Client | null = null;
  for (let sinceMs = performance.now(); !isDone();) {
    client ??= await connect(node.port).catch(() => null);
    const isAcked = client !== null && (await produce(client, topic, [index]).catch(() => false));
    longestMs = Math.max(longestMs, performance.now() - sinceMs);
    await Bun.sleep(isAcked ? WRITE_PAUSE_MS : RETRY_MS);
    if (isAcked) {
      sinceMs = performance.now();
      continue;
    }
    client?.close();
    [client, node] = [null, trio.after(node)];
  }
  client?.close();
  return longestMs;
}

/** Asks for a few topics at a time, so that the question is no load of its own. */
async function untilInSync(port: number, names: readonly string[]): Promise<void> {
  for (let at = 0; at < names.length; at += 10) {
    const topics = names.slice(at, at + 10).map((name) => ({ name }));
    await eventually(async () => {
      const response = await ask(port, metadataRequest, metadataResponse, { topics });
      const isWhole = response.topics.every(({ partitions }) =>
        partitions.every(({ isrNodes }) => isrNodes.length === 3),
      );
      if (!isWhole) await Bun.sleep(250);
      return isWhole;
    }, Boolean);
  }
}

export async function rollingRestart(run: LargeRun): Promise<Figures> {
  const trio = await Trio.format(await kindOf(run));
  const names = range(run.partitions / TOPIC_PARTITIONS).map((at) => `t${at}`);
  try {
    await trio.makeWhole();
    const clients = await Promise.all(trio.nodes.map(({ port }) => connect(port)));
    for (const name of names) {
      await trio.spread(name, TOPIC_PARTITIONS);
      const ledBy = (at: number): number[] => range(TOPIC_PARTITIONS).filter((index) => index % 3 === at);
      await Promise.all(clients.map((client, at) => eventually(() => produce(client, name, ledBy(at)), Boolean)));
    }
    await trio.makeWhole();
    tell("every partition has a record");
    const epoch = await quorumEpoch(trio.leader.port);
    let isDone = false;
    const writers = range(WRITERS).map((at) =>
      keepWriting(trio, names[Math.floor((at * names.length) / WRITERS)]!, at, () => isDone),
    );
    const steps: Figures[] = [];
    for (const node of trio.nodes) {
      const others = trio.nodes.filter((other) => other !== node);
      const endProbes = await probeStalls(others);
      const marks = others.map(({ log }) => log.length);
      const stoppedMs = performance.now();
      await node.stop();
      const stopS = secondsSince(stoppedMs);
      const startedMs = performance.now();
      await node.start();
      const startS = secondsSince(startedMs);
      await untilInSync(trio.after(node).port, names);
      const collectionMs = longestCollectionMs(others.map(({ log }, at) => log.slice(marks[at])).join());
      steps.push({ stopS, startS, inSyncS: secondsSince(startedMs), ...(await endProbes()), collectionMs });
      tell(`node ${node.id}: ${JSON.stringify(steps.at(-1))}`);
    }
    isDone = true;
    return {
      elections: (await quorumEpoch(trio.leader.port)) - epoch,
      ackWaitMs: Math.round(Math.max(...(await Promise.all(writers)))),
      ...Object.fromEntries(
        Object.keys(steps[0]!).map((name) => [name, Math.max(...steps.map((step) => step[name]!))]),
      ),
      residentMib: Math.round(Math.max(...trio.nodes.map(({ pid }) => processMemory(pid).residentMib))),
    };
  } finally {
    await Promise.all(trio.nodes.map((node) => node.kill()));
  }
}
