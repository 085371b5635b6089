/** The three-node scenarios. Each row defines its goals and how to take one sample. */
import { ErrorCode } from "../../engine/core/model/error_code.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { ask, eventually } from "../../test/support/node/nodes.ts";
import { STEADY, bringBack } from "./catch_up.ts";
import type { Goal } from "../load/lines.ts";
import { processMemory } from "../load/machine.ts";
import { oneRecord } from "../load/many_partitions.ts";
import { IMPATIENT, longestGap } from "./gap_probe.ts";
import type { Trio, TrioNode } from "./trio.ts";

export interface Figure {
  readonly label: string;
  readonly unit: string;
  /** Applies to the median. */
  readonly goal?: Omit<Goal, "figure">;
  /** The limit for the worst sample, which is shown only if this is set. */
  readonly worstMax?: number;
}

export interface Row {
  readonly name: string;
  readonly figures: readonly Figure[];
  /** Kafka gets fewer samples where each takes many seconds. */
  readonly samples: { readonly millrace: number; readonly kafka: number };
  /** Returns one value per figure, or NaN for a figure that this sample does not measure. */
  sample(trio: Trio, index: number): Promise<readonly number[]>;
}

const SPREAD = "spread";
const MANY = 3_000;
const IDLE_MS = 3_000;
const RECORD = [oneRecord(100)];
let topicsMade = 0;

const atMost = (value: number, of: Goal["of"] = null) => ({ bound: "at most", value, of }) as const;

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1_000;
}

/** Retries until every partition has acknowledged an acks=all record. `informer` supplies the leader metadata. */
async function writeToAll(trio: Trio, name: string, count: number, informer: TrioNode): Promise<void> {
  const done = new Set<number>();
  await eventually(
    async () => {
      const { topics } = await ask(informer.port, metadataRequest, metadataResponse, { topics: [{ name }] });
      const { partitions, topicId } = topics[0]!;
      await Promise.allSettled(
        trio.nodes.map(async ({ id, port }) => {
          const partitionData = partitions
            .filter(({ leaderId, partitionIndex }) => leaderId === id && !done.has(partitionIndex))
            .map(({ partitionIndex }) => ({ index: partitionIndex, records: RECORD }));
          if (partitionData.length === 0) return;
          const body = { acks: -1, timeoutMs: 30_000, topicData: [{ name, topicId, partitionData }] };
          const { responses } = await ask(port, produceRequest, produceResponse, body);
          for (const { errorCode, index } of responses[0]!.partitionResponses)
            if (errorCode === ErrorCode.NONE) done.add(index);
        }),
      );
    },
    () => done.size === count,
  );
}

export const START: Row = {
  name: "start",
  figures: [
    { label: "start until a topic has records on three replicas", unit: "s", goal: atMost(2) },
    { label: "memory of the largest node then", unit: "MiB", goal: atMost(80) },
  ],
  samples: { millrace: 1, kafka: 1 },
  async sample(trio) {
    const seconds = await secondsOf(async () => {
      await Promise.all(trio.nodes.map((node) => node.start()));
      await trio.spread(SPREAD, 3);
      await trio.makeWhole();
      await writeToAll(trio, SPREAD, 3, trio.nodes[0]!);
    });
    await Bun.sleep(IDLE_MS);
    return [seconds, Math.max(...trio.nodes.map(({ pid }) => processMemory(pid).residentMib))];
  },
};

/** Alternates between the active controller and another node. */
async function victimOf(trio: Trio, index: number): Promise<TrioNode> {
  const active = await trio.activeController();
  return index % 2 === 0 ? active : trio.after(active);
}

export const EVENTS: readonly Row[] = [
  {
    name: "freeze",
    figures: ["that is the active controller", "that is not"].map((which) => ({
      label: `leader frozen ${which}: longest wait`,
      unit: "s",
      goal: atMost(1, "kafka"),
    })),
    samples: { millrace: 2, kafka: 2 },
    async sample(trio, index) {
      const { pid } = await victimOf(trio, index);
      const gap = await longestGap(trio, SPREAD, () => void process.kill(pid, "SIGSTOP"), IMPATIENT).finally(() =>
        process.kill(pid, "SIGCONT"),
      );
      return index % 2 === 0 ? [gap, NaN] : [NaN, gap];
    },
  },
  {
    name: "restart",
    figures: [{ label: "rolling restart: longest wait for an ack", unit: "s", goal: atMost(0.3), worstMax: 0.7 }],
    samples: { millrace: 6, kafka: 2 },
    sample: async (trio, index) => [
      await longestGap(
        trio,
        SPREAD,
        async () => {
          await trio.nodes[index % trio.nodes.length]!.stop();
          await trio.makeWhole();
        },
        IMPATIENT,
      ),
    ],
  },
  {
    name: "kill",
    figures: [
      { label: "leader killed: longest wait", unit: "s", goal: atMost(0.6), worstMax: 1.5 },
      { label: "active controller killed: until a topic is made", unit: "s", goal: atMost(0.7), worstMax: 2 },
    ],
    samples: { millrace: 10, kafka: 2 },
    async sample(trio, index) {
      const victim = await victimOf(trio, index);
      let made = NaN;
      const gap = await longestGap(trio, SPREAD, async () => {
        made = await secondsOf(async () => {
          await victim.kill();
          await trio.spread(`made-${topicsMade++}`, 1, trio.after(victim));
        });
      });
      return [gap, index % 2 === 0 ? made : NaN];
    },
  },
  {
    name: "catch-up",
    figures: [
      { label: "a follower missed 1 GiB: start until in sync", unit: "s" },
      { label: "  a producer's p99 meanwhile", unit: "ms" },
      { label: "  relative to its p99 before", unit: "x", goal: atMost(1.5) },
    ],
    samples: { millrace: 1, kafka: 0 },
    async sample(trio, index) {
      await trio.spread(STEADY.topic, 1);
      const { inSyncSeconds, p99AloneMs, p99DuringMs } = await bringBack(trio, index);
      return [inSyncSeconds, p99DuringMs, p99DuringMs / p99AloneMs];
    },
  },
  {
    name: "partitions",
    figures: [
      { label: "leader of 1,000 of 3,000 partitions killed: until all accept records", unit: "s", goal: atMost(2) },
    ],
    samples: { millrace: 2, kafka: 0 },
    async sample(trio, index) {
      await trio.spread("many", MANY);
      await writeToAll(trio, "many", MANY, trio.nodes[0]!);
      await trio.makeWhole();
      await Bun.sleep(IDLE_MS);
      const victim = await victimOf(trio, index);
      return [
        await secondsOf(async () => {
          await victim.kill();
          await writeToAll(trio, "many", MANY, trio.after(victim));
        }),
      ];
    },
  },
];
