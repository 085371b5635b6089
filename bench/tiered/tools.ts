/** Helpers for the scenarios of tiered.ts. */
import { median } from "../../engine/tools/bench/statistics.ts";
import { batchesIn } from "../../engine/core/model/batch_run.ts";
import { nextOffsetOf } from "../../engine/core/model/record_batch.ts";
import { fetchRequest, fetchResponse } from "../../engine/core/wire/api/01_fetch.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../engine/core/wire/api/02_list_offsets.ts";
import { printed } from "../../test/support/cli/harness.ts";
import { ask } from "../../test/support/node/nodes.ts";
import type { Seaweed } from "../../test/support/objects/seaweed.ts";
import { generatorCommand, measureWith } from "../load/generator.ts";
import { connect } from "../load/many_partitions.ts";
import { bundledEntry, newDir, startMillrace } from "../load/targets.ts";
import type { Target } from "../load/targets.ts";

export type Texts = Readonly<Record<string, string>>;
export type Figures = AsyncGenerator<readonly [label: string, value: number]>;

export const MIB = 1 << 20;
export const TIERING: Texts = {
  "remote.log.storage.system.enable": "true",
  "rsm.config.storage.s3.bucket.name": "logs",
  "remote.log.manager.task.interval.ms": "1000",
  "log.segment.delete.delay.ms": "100",
};
export const SPECIAL = { latest: -1, earliestLocal: -4, latestTiered: -5 } as const;

const BATCH_BYTES = 16_384;
const WAIT_MS_MAX = 900_000;
let entry: string | undefined;

export function entryOfRun(): string {
  return (entry ??= process.env["MILLRACE_ENTRY"] ?? bundledEntry(newDir(null, "bundle")));
}

export function startTiered(s3: Seaweed, properties: Texts = {}, dir?: string): Promise<Target> {
  return startMillrace({
    flush: "commit",
    dirRoot: null,
    properties: { ...TIERING, ...properties },
    environment: s3.env,
    bunArguments: [],
    entry: entryOfRun(),
    ...(dir !== undefined && { dir }),
  });
}

export function tell(line: string): void {
  console.error(`    [${Math.round(performance.now() / 1_000)} s] ${line}`);
}

export async function until(isSo: () => Promise<boolean>, lookMs = 100): Promise<void> {
  for (const endMs = performance.now() + WAIT_MS_MAX; !(await isSo()); await Bun.sleep(lookMs)) {
    if (performance.now() > endMs) throw new Error(`still not so: ${isSo.toString()}`);
  }
}

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1_000;
}

export function medianOf<Round>(rounds: readonly Round[], pick: (round: Round) => number): number {
  return median(rounds.map(pick));
}

export async function fill(port: number, topic: string, mib: number): Promise<void> {
  const count = (mib * MIB) / BATCH_BYTES;
  await measureWith(
    generatorCommand({ port, topic, count, mode: "produce", "batch-bytes": BATCH_BYTES, "in-flight": 256 }),
  );
}

export async function configure(port: number, topic: string, config: string): Promise<void> {
  await printed(["configs", "-b", `127.0.0.1:${port}`, "--topic", topic, "--alter", "--add-config", config]);
}

export async function offsetOf(port: number, name: string, timestamp: number): Promise<number> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp }] }];
  const response = await ask(port, listOffsetsRequest, listOffsetsResponse, {
    replicaId: -1,
    isolationLevel: 0,
    topics,
  });
  return response.topics[0]!.partitions[0]!.offset;
}

/** Fetches sequentially with a consumer's default size limits. Yields the byte count of each fetch. */
export async function* consume(port: number, topic: string, from: number, upTo: number): AsyncGenerator<number> {
  const client = await connect(port);
  try {
    for (let fetchOffset = from; fetchOffset < upTo;) {
      const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: MIB }] }];
      const request = { maxWaitMs: 500, minBytes: 1, maxBytes: 50 * MIB, topics, forgottenTopicsData: [] };
      const { responses } = await client.call({ request: fetchRequest, response: fetchResponse }, request, 12);
      const { errorCode, records } = responses[0]!.partitions[0]!;
      if (errorCode !== 0) throw new Error(`fetching ${topic} at ${fetchOffset}: error code ${errorCode}`);
      const last = [...batchesIn(records!, 0, records!.length)].at(-1);
      if (last !== undefined) fetchOffset = nextOffsetOf(records!, last.start);
      yield last?.end ?? 0;
    }
  } finally {
    client.close();
  }
}
