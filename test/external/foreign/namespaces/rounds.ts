/**
 * Injects a series of faults into a cluster under load. namespaces.check.ts runs this program in isolation, with a Plan
 * as its JSON argument. It needs no cleanup: all state lives in its namespaces and temporary directory.
 */
import { Violation } from "../../../simulation/history.ts";
import { Chance } from "../../../support/chance.ts";
import { machinesOf, printLogs, supervised, tell } from "./cluster.ts";
import { Clients, PARTITIONS } from "./clients.ts";
import { FAULTS } from "./faults.ts";
import { Inspector } from "./inspector.ts";
import type { Machine } from "./machine.ts";
import { hostOf, makeBridge } from "./network.ts";

export interface Plan {
  readonly seed: number;
  readonly nodes: number;
  readonly rounds: number;
  /** Keys of FAULTS, used in rotation. After the first cycle, a round may add a second fault. */
  readonly faults: readonly string[];
  readonly properties: Readonly<Record<string, string>>;
}

const CHECK_EVERY = 20;
/** A fault may be shorter or longer than the timeouts below. */
const FAULT_MS_MAX = 3_500;

const plan = JSON.parse(process.argv[2]!) as Plan;
await makeBridge();
const ids = Array.from({ length: plan.nodes }, (_, index) => index + 1);
const machines = machinesOf(ids, plan.properties);
const chance = new Chance(plan.seed);
const clients = new Clients(ids.map(hostOf), new Chance(plan.seed + 1));
const inspector = new Inspector(machines);

/** Waits for `work`. Rejects on a node exit, a client error or a timeout. */
function step<Result>(what: string, work: Promise<Result>): Promise<Result> {
  return supervised(machines, work, (isLate) =>
    isLate ? new Error(`never: ${what}: ${inspector.missing} ${[...clients.waiting].join()}`) : clients.wrong,
  );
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
    const second = chance.one(plan.faults);
    const next = chance.one(others).id;
    tell(`  and ${second}, node ${next}`);
    await strike(second, next);
    await Bun.sleep(chance.below(FAULT_MS_MAX));
  }
  tell("  mended");
  await mendAll();
  await step("clients go on", clients.goOn());
}

async function check(): Promise<void> {
  await step("clients come to rest", clients.rest());
  // Once these records are acknowledged, all earlier ones are committed, including those sent with acks=1.
  await step("records are taken", clients.writeThrough(ids.map(hostOf)));
  const { history } = clients;
  history.check(await step("transactions end", Promise.all(PARTITIONS.map((partition) => inspector.read(partition)))));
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
    if (round % CHECK_EVERY === 0 || round === plan.rounds) await check();
  }
  await step("the cluster is whole", inspector.untilWhole());
  await Promise.all(machines.map((machine) => machine.stop()));
  await inspector.checkFiles();
}

try {
  await play();
  console.log("no anomaly");
} catch (error) {
  console.log(error instanceof Violation ? `anomaly: ${error.message}` : `failure: ${(error as Error).stack}`);
  printLogs(machines);
}
process.exit();
