/**
 * Injects a series of faults into a cluster under load. namespaces.check.ts runs this program in isolation, with a Plan
 * as its JSON argument. It needs no cleanup: all state lives in its namespaces and temporary directory.
 */
import { Violation } from "../../../simulation/history.ts";
import { Chance } from "../../../support/chance.ts";
import { Clients, PARTITIONS } from "./clients.ts";
import { FAULTS } from "./faults.ts";
import { Inspector } from "./inspector.ts";
import { CONTROLLER_PORT, Machine } from "./machine.ts";
import { hostOf, makeBridge } from "./network.ts";

export interface Plan {
  readonly seed: number;
  readonly nodes: number;
  readonly rounds: number;
  /** Keys of FAULTS, used in rotation. After the first cycle, a round may add a second fault. */
  readonly faults: readonly string[];
  readonly properties: Readonly<Record<string, string>>;
}

/** This timeout only guards against hangs. */
const STEP_MS_MAX = 120_000;
const JUDGE_EVERY = 20;
/** A fault may be shorter or longer than the timeouts below. */
const FAULT_MS_MAX = 3_500;
const LOG_LINES_SHOWN = 100;
const PROPERTIES = {
  "broker.heartbeat.interval.ms": "300",
  "broker.session.timeout.ms": "1500",
  "replica.lag.time.max.ms": "2000",
  "controller.quorum.fetch.timeout.ms": "1000",
  "controller.quorum.election.timeout.ms": "500",
  "replica.socket.timeout.ms": "3000",
  "leader.imbalance.check.interval.seconds": "5",
  "metadata.log.max.record.bytes.between.snapshots": "20000",
  "auto.create.topics.enable": "false",
  "min.insync.replicas": "2",
  "offsets.topic.num.partitions": "2",
  "transaction.state.log.num.partitions": "2",
  "share.coordinator.state.topic.num.partitions": "2",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
};

const plan = JSON.parse(process.argv[2]!) as Plan;
await makeBridge();
const ids = Array.from({ length: plan.nodes }, (_, index) => index + 1);
const voters = ids.map((id) => `${id}@${hostOf(id)}:${CONTROLLER_PORT}`).join();
const machines = ids.map(
  (id) => new Machine(id, { ...PROPERTIES, "controller.quorum.voters": voters, ...plan.properties }),
);
const chance = new Chance(plan.seed);
const clients = new Clients(ids.map(hostOf), new Chance(plan.seed + 1));
const inspector = new Inspector(machines);

function tell(line: string): void {
  console.error(`${new Date().toISOString().slice(11, 23)} ${line}`);
}

/** Waits for `work`. Rejects on a node exit, a client error or a timeout. */
async function step<Result>(what: string, work: Promise<Result>): Promise<Result> {
  const failed = Promise.withResolvers<never>();
  const deadline = performance.now() + STEP_MS_MAX;
  const watch = setInterval(() => {
    try {
      for (const machine of machines) machine.supervise();
    } catch (error) {
      failed.reject(error);
    }
    if (clients.wrong !== null) failed.reject(clients.wrong);
    if (performance.now() > deadline)
      failed.reject(new Error(`never: ${what}: ${inspector.missing} ${[...clients.waiting].join()}`));
  }, 50);
  return Promise.race([work, failed.promise]).finally(() => clearInterval(watch));
}

async function mendAll(): Promise<void> {
  await Promise.all(machines.map((machine) => machine.mend()));
  await step("the cluster is whole", inspector.untilWhole());
}

async function strike(name: string, victim: number): Promise<readonly Machine[]> {
  const others = [...machines.slice(victim), ...machines.slice(0, victim - 1)];
  await FAULTS[name]!.strike(machines[victim - 1]!, others);
  return others;
}

async function playRound(round: number): Promise<void> {
  const name = plan.faults[(round - 1) % plan.faults.length]!;
  const isFirstTurn = round <= plan.faults.length;
  const active = await step("a controller is active", inspector.activeController());
  const victim = chance.is(0.4) ? active : chance.one(ids);
  tell(`round ${round}/${plan.rounds}: ${name}, node ${victim}${victim === active ? ", the active controller" : ""}`);
  const others = await strike(name, victim);
  if (FAULTS[name]!.isSurvived && (isFirstTurn || chance.is(0.6))) {
    await step("the others take records", clients.writeThrough(others.map(({ host }) => host)));
    tell("  the others take records");
  } else {
    await Bun.sleep(chance.below(FAULT_MS_MAX));
  }
  if (!isFirstTurn && chance.is(0.3)) {
    const [second, next] = [chance.one(plan.faults), chance.one(others).id];
    tell(`  and ${second}, node ${next}`);
    await strike(second, next);
    await Bun.sleep(chance.below(FAULT_MS_MAX));
  }
  tell("  mended");
  await mendAll();
  await step("clients go on", clients.goOn());
}

async function judge(): Promise<void> {
  await step("clients come to rest", clients.rest());
  // Once these records are acknowledged, all earlier ones are committed, including those sent with acks=1.
  await step("records are taken", clients.writeThrough(ids.map(hostOf)));
  const { history } = clients;
  history.judge(await step("transactions end", Promise.all(PARTITIONS.map((partition) => inspector.read(partition)))));
  if (clients.wrong !== null) throw clients.wrong;
  const read = [...history.read.values()].reduce((sum, { size }) => sum + size, 0);
  tell(
    `sound: ${history.acknowledged.size} records acknowledged, ${history.transactions.length} transactions, ${read} records read`,
  );
}

async function play(): Promise<void> {
  await Promise.all(machines.map((machine) => machine.format()));
  await mendAll();
  await step("the topic is made", inspector.createTopic());
  await step("records are taken", clients.writeThrough(ids.map(hostOf)));
  for (let round = 1; round <= plan.rounds; round++) {
    await step("clients go on", clients.goOn());
    await step("the cluster is whole", inspector.untilWhole());
    await playRound(round);
    if (round % JUDGE_EVERY === 0 || round === plan.rounds) await judge();
  }
  await step("the cluster is whole", inspector.untilWhole());
  await Promise.all(machines.map((machine) => machine.stop()));
  await inspector.judgeFiles();
}

try {
  await play();
  console.log("no anomaly");
} catch (error) {
  console.log(error instanceof Violation ? `anomaly: ${error.message}` : `failure: ${(error as Error).stack}`);
  for (const { id, log } of machines)
    console.log(`\nnode ${id}\n${log.split("\n").slice(-LOG_LINES_SHOWN).join("\n")}`);
}
process.exit();
