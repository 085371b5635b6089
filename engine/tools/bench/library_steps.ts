/** What `millrace bench library` times on a topic, through either `openDatabase` or `connect`. */
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { ConnectionTopic } from "../../embed/database/api.ts";
import { allOf } from "../../io/async/wait.ts";
import type { Stop } from "../../io/async/wait.ts";
import { median, quantile, seededRandom } from "./statistics.ts";

export const VALUE_BYTES = 100;
const KEYS = 10_000;
const CONCURRENT_APPENDS = 100;
const RECORDS_PER_READ = 10_000;
/** Bounds the data on a fast disk, and the memory for latencies. */
const CALLS_MAX = 500_000;

export interface Step {
  readonly name: string;
  readonly concurrency: number;
  /** Resolves to the number of records. */
  call(): Promise<number>;
}

export interface StepFigures {
  readonly recordsPerSecond: number;
  /** Of one call. */
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export const STEP_COUNT = 4;

/** They must run in this order, because the later ones read what the earlier ones wrote. */
export function stepsOn(topic: ConnectionTopic<string>): Step[] {
  const value = "x".repeat(VALUE_BYTES);
  const random = seededRandom(1);
  let appended = 0;
  const append = async (): Promise<number> => {
    await topic.append({ key: `key-${appended++ % KEYS}`, value });
    return 1;
  };
  const read = async (): Promise<number> => {
    const from = Math.floor(random() * Math.max(0, appended - RECORDS_PER_READ));
    let records = 0;
    for await (const record of topic.read({ from, limit: RECORDS_PER_READ })) if (record.value === value) records++;
    return records;
  };
  const lookUp = async (): Promise<number> => {
    const key = `key-${Math.floor(random() * Math.min(appended, KEYS))}`;
    if ((await topic.get(key))?.value !== value) throw new Error(`${key} was appended, but not found`);
    return 1;
  };
  return [
    { name: "append, one at a time", concurrency: 1, call: append },
    { name: `append, ${CONCURRENT_APPENDS} at a time`, concurrency: CONCURRENT_APPENDS, call: append },
    { name: `read, up to ${RECORDS_PER_READ.toLocaleString("en")} records a call`, concurrency: 1, call: read },
    { name: "get by key", concurrency: 1, call: lookUp },
  ];
}

/** Warms up for half of `durationMs` first. Returns null if the broker lacks the operation, as Kafka lacks `get`. */
export async function timeStep(step: Step, durationMs: number, stop: Stop): Promise<StepFigures | null> {
  try {
    await repeat(step, durationMs / 2, stop);
    return await repeat(step, durationMs, stop);
  } catch (error) {
    if (error instanceof KafkaError && error.errorCode === ErrorCode.UNSUPPORTED_VERSION) return null;
    throw error;
  }
}

async function repeat({ call, concurrency }: Step, durationMs: number, stop: Stop): Promise<StepFigures> {
  const beganMs = performance.now();
  const latencies: number[] = [];
  let records = 0;
  const loop = async (): Promise<void> => {
    for (let calledMs = beganMs; calledMs - beganMs < durationMs && latencies.length < CALLS_MAX && !stop.aborted;) {
      const count = await call();
      const nowMs = performance.now();
      records += count;
      latencies.push(nowMs - calledMs);
      calledMs = nowMs;
    }
  };
  await allOf(Array.from({ length: concurrency }, loop));
  const recordsPerSecond = (1_000 * records) / (performance.now() - beganMs);
  return { recordsPerSecond, p50Ms: median(latencies), p99Ms: quantile(latencies, 0.99) };
}
