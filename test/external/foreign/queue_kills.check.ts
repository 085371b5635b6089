/**
 * Workers, directory owners and brokers are killed at random, and workers are paused past their leases, under jobs with
 * delays and failures. Every job must end done or dead, none may run early, and each commit must be there once.
 *
 *   MILLRACE_JOBS=100000 MILLRACE_SEED=... npm test -- ./test/external/foreign/queue_kills.check.ts
 */
import { expect, test } from "bun:test";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { checkDatabase, connect } from "../../../engine/embed/index.ts";
import type { Connection, DeadJob } from "../../../engine/embed/index.ts";
import { Chance } from "../../support/chance.ts";
import { newDirectory } from "../../support/connection/places.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import type { Program } from "../../support/programs/process.ts";
import { seedFromEnvironment } from "../../support/programs/seeded_random.ts";
import { Crew } from "./queue_kills/crew.ts";
import { ATTEMPTS, BACKOFF_MS, PLANNED_FAILURE, QUEUE, RESULT_TOPICS, planOf } from "./queue_kills/jobs.ts";
import type { JobValue } from "./queue_kills/jobs.ts";
import { isUnfinished } from "./queue_kills/journal.ts";
import type { Journal, Run } from "./queue_kills/journal.ts";

const SEED = seedFromEnvironment();
const JOBS = Number(process.env["MILLRACE_JOBS"] ?? 10_000);
/** "server" is a broker, or the directory's owner. Each cycle has these in a random order. */
const CYCLE = ["worker", "server", "server", "adder", "server and worker", "pause"] as const;
const JOBS_PER_CYCLE = 15_000;
const ROUNDS = CYCLE.length * Math.ceil(JOBS / JOBS_PER_CYCLE);
/** This timeout only guards against hangs. */
const TEST_MS_MAX = (ROUNDS + 2) * 300_000;
const SHOWN_MAX = 10;

type Fault = (typeof CYCLE)[number];

interface Servers {
  readonly target: string;
  /** Kills a server together with `others`, and resolves when all are back. */
  strike(crew: Crew, chance: Chance, others: readonly Program[]): Promise<void>;
  /** The process without which the others cannot go on. */
  essential(crew: Crew): Program | undefined;
}

test(
  `${JOBS} jobs in a shared directory`,
  async () => {
    await using directory = newDirectory();
    await play({
      target: directory.target,
      essential: ({ owner }) => owner,
      async strike(crew, _, others) {
        let owner: Program | undefined;
        await crew.until("the directory has an owner", () => (owner = crew.owner) !== undefined);
        await crew.replace([...new Set([owner!, ...others])]);
      },
    });
    expect((await checkDatabase(directory.target)).filter(({ severity }) => severity !== "warning")).toEqual([]);
  },
  TEST_MS_MAX,
);

test(
  `${JOBS} jobs on three nodes`,
  async () => {
    const nodes = new Nodes(Array(3).fill("broker,controller"), {
      "min.insync.replicas": "2",
      "default.replication.factor": "3",
      "offsets.topic.num.partitions": "3",
      "transaction.state.log.num.partitions": "3",
      "share.coordinator.state.topic.num.partitions": "3",
      // A busy machine must add no faults of its own.
      "broker.session.timeout.ms": "9000",
      "replica.lag.time.max.ms": "30000",
    });
    await using _ = { [Symbol.asyncDispose]: () => nodes.remove() };
    await nodes.startAll();
    const partitions = async () => {
      const { topics } = await nodes.all
        .find(({ isRunning }) => isRunning)!
        .ask(metadataRequest, metadataResponse, { topics: null });
      return topics.flatMap((topic) => topic.partitions);
    };
    await play({
      target: `kafka://${nodes.all.map(({ port }) => `127.0.0.1:${port}`).join()}`,
      essential: () => undefined,
      async strike(crew, chance, others) {
        // A node that has just come back leads nothing.
        const node = nodes.node(chance.one(await eventually(partitions, isLed)).leaderId);
        await Promise.all([node.kill(), crew.replace(others)]);
        // Otherwise it may be back before the others have taken over.
        if (chance.is(0.5)) await eventually(partitions, (all) => all.every(({ leaderId }) => leaderId !== node.id));
        await node.start();
        await eventually(partitions, (all) => all.every(({ isrNodes }) => isrNodes.length === 3));
      },
    });
  },
  TEST_MS_MAX,
);

function isLed(partitions: readonly { readonly leaderId: number }[]): boolean {
  return partitions.every(({ leaderId }) => leaderId > 0);
}

async function play(servers: Servers): Promise<void> {
  console.error(`seed ${SEED}, ${ROUNDS} rounds on ${servers.target}`);
  const startMs = performance.now();
  const chance = new Chance(SEED);
  await using crew = new Crew(servers.target, SEED);
  const { journal } = crew;
  /** For each fault, how many handlers it has interrupted. */
  const hits = new Map<Fault, number[]>();
  for (let round = 1, faults: Fault[] = []; round <= ROUNDS; round++) {
    if (faults.length === 0) faults = [...CYCLE];
    const fault = faults.splice(chance.below(faults.length), 1)[0]!;
    await crew.untilReady();
    const before = Math.floor(((round - 1) * JOBS) / ROUNDS);
    const count = Math.floor((round * JOBS) / ROUNDS);
    const wanted = (count - before) * (0.05 + 0.35 * chance.next());
    const from = journal.update().runs.length;
    crew.addUpTo(count);
    // The adder is quicker than the workers.
    if (fault === "adder") await crew.until("jobs are added", () => crew.addedCount >= before + wanted);
    else
      await crew.until(
        "new jobs run",
        () => journal.runs.slice(from).filter(({ number }) => number > before).length >= wanted,
      );
    hits.getOrInsert(fault, []).push(await inject(fault, crew, servers, chance));
    console.error(`${seconds(startMs)} s, round ${round}: ${fault}, under ${hits.get(fault)!.at(-1)} running jobs`);
  }
  await crew.untilReady();
  await crew.until("all jobs are added", () => crew.addedCount === JOBS);

  await using db = await connect(servers.target);
  const queue = await db.queue<JobValue>(QUEUE);
  // Counts are no snapshot, and can miss a job that is being retried. The next ones have it, unless it has run.
  let runsWhenIdle = -1;
  await crew.until("the queue is empty", async () => {
    const { delayed, running, waiting } = await queue.counts();
    const earlier = runsWhenIdle;
    runsWhenIdle = delayed + running + waiting === 0 ? journal.update().runs.length : -1;
    return runsWhenIdle >= 0 && runsWhenIdle === earlier;
  });
  expect(await Promise.all(crew.workers.map((worker) => worker.stop()))).toEqual([0, 0, 0]);
  const dead = await Array.fromAsync(queue.dead());
  journal.update();
  console.error(`${seconds(startMs)} s: ${summaryOf(journal, dead)}`, ...new Set(journal.remarks));

  expect(await queue.counts()).toEqual({ waiting: 0, delayed: 0, running: 0, dead: dead.length });
  expect((await wrongEndings(db, journal, dead)).slice(0, SHOWN_MAX)).toEqual([]);
  expect(
    journal.runs
      .filter((run) => isEarly(run, journal))
      .slice(0, SHOWN_MAX)
      .map(describe),
  ).toEqual([]);
  const refusals = journal.runs.filter(({ state }) => state === "refused");
  expect([...new Set(refusals.map(({ code }) => code))]).toEqual(["INVALID_RECORD_STATE"]);
  for (const fault of CYCLE.filter((each) => each !== "adder")) {
    expect(Math.max(...hits.get(fault)!), `jobs that ran during "${fault}"`).toBeGreaterThan(0);
  }
}

/** Resolves to the number of running handlers that the fault has struck. */
async function inject(fault: Fault, crew: Crew, servers: Servers, chance: Chance): Promise<number> {
  const { journal, workers } = crew;
  if (fault === "pause") return pause(crew, servers);
  const running = journal.unfinishedOf(workers);
  const worker = chance.one(running)?.worker ?? workers[0]!;
  if (fault === "worker") {
    await crew.replace([worker]);
    return journal.unfinishedOf([worker]).length;
  }
  if (fault === "adder") await crew.replace(crew.all.slice(-1));
  else await servers.strike(crew, chance, fault === "server" ? [] : [worker]);
  return running.length;
}

/** Stops a worker until another one has committed a job that it was about to commit. */
async function pause(crew: Crew, servers: Servers): Promise<number> {
  const { journal } = crew;
  const willCommit = ({ attempt, atMs, number, state }: Run): boolean => {
    const { ending, failures, workMs } = planOf(SEED, number);
    // The signal takes a moment to arrive.
    const hasTime = atMs + workMs > Date.now() + 10;
    return state === "working" && hasTime && attempt > failures && ending !== "return";
  };
  let victim: Run | undefined;
  await crew.until("a worker can be paused", () => {
    const essential = servers.essential(crew);
    victim = journal.unfinishedOf(crew.workers.filter((worker) => worker !== essential)).findLast(willCommit);
    victim?.worker.signal("SIGSTOP");
    return victim !== undefined;
  });
  const { number, worker } = victim!;
  await crew.until("its lease ends", () => journal.ofJob.get(number)!.some(({ state }) => state === "committed"));
  const { length } = journal.unfinishedOf([worker]);
  worker.signal("SIGCONT");
  return length;
}

/** A retry is due a backoff after the first failure of the attempt before it. */
function isEarly({ attempt, dueMs, number, startMs }: Run, journal: Journal): boolean {
  const isCause = (run: Run): boolean =>
    run.attempt === attempt - 1 && run.state === "failed" && run.atMs + BACKOFF_MS <= startMs;
  return startMs < dueMs || (attempt > 1 && !journal.ofJob.get(number)!.some(isCause));
}

async function wrongEndings(db: Connection, journal: Journal, dead: readonly DeadJob<JobValue>[]): Promise<string[]> {
  const deaths = Map.groupBy(dead, ({ value }) => value!.number);
  const written = await Promise.all(
    RESULT_TOPICS.map(async (name) =>
      Map.groupBy(await Array.fromAsync((await db.topic<number>(name)).read()), ({ value }) => value),
    ),
  );
  const wrong: string[] = [];
  const numbers = new Set(Array.from({ length: JOBS }, (_, at) => at + 1));
  for (const number of numbers) {
    const { ending, failures } = planOf(SEED, number);
    const runs = journal.ofJob.get(number) ?? [];
    const errors = deaths.get(number)?.map(({ error }) => error) ?? [];
    const writes = written.map((records) => records.get(number)?.length ?? 0);
    const commits = errors.length === 0 && ending !== "return" ? 1 : 0;
    if (commits === 1 && ending === "commit with a successor") numbers.add(-number);
    const isDone = failures < ATTEMPTS && runs.some(({ state }) => ending !== "return" || state === "returned");
    // Chance can kill the worker of one job five times.
    const mayDie =
      errors[0]?.includes(PLANNED_FAILURE) === true ? failures === ATTEMPTS : runs.filter(isUnfinished).length >= 4;
    const isRight =
      (errors.length === 0 ? isDone : errors.length === 1 && mayDie) &&
      writes.every((count) => count === commits) &&
      runs.filter(({ state }) => state === "committed").length <= commits;
    if (!isRight) wrong.push(JSON.stringify({ number, ending, failures, writes, errors, runs: runs.map(describe) }));
  }
  const unknown = journal.ofJob.keys().filter((number) => !numbers.has(number));
  return [...wrong, ...unknown.map((number) => `job ${number} has run, but was never added`)];
}

function describe({ atMs, attempt, dueMs, number, startMs, state, worker }: Run): string {
  return `job ${number}, due ${dueMs}: attempt ${attempt} in process ${worker.pid} from ${startMs}, ${state} at ${atMs}`;
}

function summaryOf({ ofJob, runs }: Journal, dead: readonly DeadJob<JobValue>[]): string {
  const crashed = dead.filter(({ error }) => !error.includes(PLANNED_FAILURE));
  const states = Map.groupBy(runs, (run) => (isUnfinished(run) ? "killed" : run.state));
  const ofRuns = Array.from(states, ([state, { length }]) => `${length} ${state}`).join(", ");
  return `${ofJob.size} jobs with successors, ${dead.length} dead (${crashed.length} of crashes); ${runs.length} runs: ${ofRuns}`;
}

function seconds(sinceMs: number): string {
  return ((performance.now() - sinceMs) / 1_000).toFixed(1);
}
