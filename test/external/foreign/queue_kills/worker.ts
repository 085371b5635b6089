/**
 * Runs jobs as jobs.ts plans them, and prints each step for journal.ts.
 *
 *   worker.ts TARGET SEED
 */
import { writeSync } from "node:fs";
import { connect } from "../../../../engine/embed/index.ts";
import type { Job } from "../../../../engine/embed/index.ts";
import { ATTEMPTS, BACKOFF_MS, PARTITIONS, PLANNED_FAILURE, QUEUE, RESULT_TOPICS, planOf } from "./jobs.ts";
import type { JobValue } from "./jobs.ts";
import type { Step } from "./journal.ts";

const CONCURRENCY = 150;

const [target, seed] = process.argv.slice(2);
const db = await connect(target!);
const queue = await db.queue<JobValue>(QUEUE, { partitions: PARTITIONS });
const topics = await Promise.all(RESULT_TOPICS.map((name) => db.topic<number>(name, { partitions: 2 })));
let runCount = 0;

function commit(job: Job<JobValue>, addsSuccessor: boolean): Promise<unknown> {
  const { number } = job.value;
  const write = job.atomic();
  for (const topic of topics) write.append(topic, { key: String(number), value: number });
  if (addsSuccessor) {
    const { delayMs } = planOf(Number(seed), -number);
    write.add(queue, { number: -number, dueMs: Date.now() + delayMs }, { delay: delayMs });
  }
  return write.commit();
}

/** It ignores the job's signal, so that a worker without the lease still tries to commit. */
async function handle(job: Job<JobValue>): Promise<void> {
  const run = runCount++;
  const tell = (state: Step["state"], more = {}): void =>
    void writeSync(1, `${JSON.stringify({ run, state, atMs: Date.now(), ...more })}\n`);
  tell("working", { ...job.value, attempt: job.attempt });
  const { ending, failures, workMs } = planOf(Number(seed), job.value.number);
  await Bun.sleep(workMs);
  if (job.attempt <= failures) {
    tell("failed");
    throw new Error(PLANNED_FAILURE);
  }
  if (ending === "return") return tell("returned");
  tell("committing");
  try {
    await commit(job, ending === "commit with a successor");
  } catch (error) {
    tell("refused", { code: (error as { code?: string }).code ?? String(error) });
    throw error;
  }
  tell("committed");
  if (ending === "commit and linger") await Bun.sleep(workMs);
  if (ending === "commit and throw") throw new Error("after the commit");
}

const backoff = { type: "fixed", delay: BACKOFF_MS } as const;
const worker = await queue.work(handle, { concurrency: CONCURRENCY, attempts: ATTEMPTS, backoff });
console.log("ready");
process.once("SIGTERM", () => void db.close());
await worker.closed;
