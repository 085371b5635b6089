/**
 * Packs a database of a release with a queue that has a job in each state.
 *
 *   bun test/system/promises/golden_queue.ts RELEASE OUT      as for golden.ts
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { Job } from "../../../engine/embed/index.ts";
import { until } from "../../support/programs/until.ts";
import { pack } from "./golden.ts";

type Library = typeof import("../../../engine/embed/index.ts");

const HOUR = 3_600_000;

async function write(release: string, dir: string): Promise<void> {
  const { openDatabase } = (await import(join(release, "engine/embed/index.ts"))) as Library;
  await using database = await openDatabase(dir);
  const queue = await database.queue<string>("q");
  const results = await database.topic("results");
  const headersOf = (value: string) => ({ headers: { of: value } });
  const add = (value: string, options = {}) => queue.add(value, { ...headersOf(value), ...options });
  const fail = () => Promise.reject("it has failed");
  for (const [state, attempts] of [
    ["dead", 1],
    ["delayed", 2],
  ] as const) {
    await using _worker = await queue.work(fail, { attempts, backoff: { delay: HOUR } });
    await add(state === "dead" ? "dead" : "retried", { id: `${attempts} attempts/é` });
    await until(`it is ${state}`, async () => (await queue.counts())[state] === 1);
  }
  // Its handler never returns, so only its outcome shows that it is finished.
  const settled = Promise.withResolvers<unknown>();
  const commit = (job: Job<string>): Promise<never> => {
    settled.resolve(job.atomic().append(results, { value: job.value }).commit());
    return new Promise(() => {});
  };
  const worker = await queue.work(commit, { closeTimeout: 0 });
  await add("settled");
  await settled.promise;
  await worker.close();
  await add("waiting");
  await add("named", { id: "name" });
  await add("delayed", { id: "later", delay: 2 * HOUR });
  await queue.repeat("often", "every", { every: 3 * HOUR, ...headersOf("every") });
  await queue.repeat("yearly", "cron", { cron: "0 9 1 7 *", timezone: "Europe/Berlin", ...headersOf("cron") });
}

const [release, out] = process.argv.slice(2).map((path) => resolve(path));
if (release === undefined || out === undefined) throw new Error("give two folders: the release and the output");
const root = mkdtempSync(join(tmpdir(), "millrace-golden-"));
try {
  await write(release, join(root, "queue"));
  mkdirSync(out, { recursive: true });
  pack(out, "queue", join(root, "queue"), { writtenMs: Date.now() });
} finally {
  rmSync(root, { recursive: true, force: true });
}
