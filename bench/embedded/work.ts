/** The workloads for embedded stores, and their timing. This file must run on every runtime. */
import type { EmbeddedLog } from "../../engine/embed/index.ts";
import { median } from "../../engine/tools/bench/statistics.ts";

export interface Store {
  /** Resolves when the record is stored: on the device, if the store was opened as durable. */
  append(value: Uint8Array): unknown;
  /** Appends the values atomically. */
  appendAll(values: readonly Uint8Array[]): unknown;
  /** Reads every value and returns the total size in bytes. */
  readAll(): Promise<number>;
  close(): unknown;
}

export interface EmbeddedResult {
  readonly recordsPerSecond: number;
  readonly p50Us: number;
  /** CPU time per record across all threads. On a shared machine it is more reliable than wall time. */
  readonly cpuNs: number;
}

const VALUE_BYTES = 100;
export const BATCH_RECORDS = 100;
const READ_RECORDS = 200_000;
const FILL_RECORDS = 1000;
/** The JIT compiler needs a few thousand calls. */
const WARMUP_SHARE = 0.4;

export function storeOfLog(log: EmbeddedLog): Store {
  return {
    append: (value) => log.append({ value }),
    appendAll: (values) => log.append(values.map((value) => ({ value }))),
    readAll: async () => {
      let bytes = 0;
      for await (const records of log.readMany()) {
        for (const { value } of records) bytes += value!.length;
      }
      return bytes;
    },
    close: () => log.close(),
  };
}

async function repeat(records: number, ms: number, action: () => unknown): Promise<EmbeddedResult> {
  const measureFrom = performance.now() + ms * WARMUP_SHARE;
  const until = measureFrom + ms;
  const calls: number[] = [];
  let before = performance.now();
  let start = before;
  let cpuBefore = process.cpuUsage();
  while (before < until) {
    await action();
    const now = performance.now();
    if (before < measureFrom) {
      start = now;
      if (now >= measureFrom) cpuBefore = process.cpuUsage();
    } else {
      calls.push(now - before);
    }
    before = now;
  }
  const cpu = process.cpuUsage(cpuBefore);
  return {
    recordsPerSecond: (calls.length * records * 1000) / (before - start),
    p50Us: median(calls) * 1000,
    cpuNs: ((cpu.user + cpu.system) * 1000) / (calls.length * records),
  };
}

export async function measure(store: Store, work: string, ms: number): Promise<EmbeddedResult> {
  const value = new Uint8Array(VALUE_BYTES).fill(90);
  const values = (count: number): Uint8Array[] => Array.from({ length: count }, () => value);
  if (work === "single") return repeat(1, ms, () => store.append(value));
  const batch = values(BATCH_RECORDS);
  if (work === "batch") return repeat(BATCH_RECORDS, ms, () => store.appendAll(batch));
  const fill = values(FILL_RECORDS);
  for (let filled = 0; filled < READ_RECORDS; filled += FILL_RECORDS) await store.appendAll(fill);
  return repeat(READ_RECORDS, ms, async () => {
    const bytes = await store.readAll();
    if (bytes !== READ_RECORDS * VALUE_BYTES) throw new Error(`${bytes} bytes were read back`);
  });
}
