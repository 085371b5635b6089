/**
 * Records a history of the library's clients through a series of faults. linearizable.check.ts runs this program in
 * isolation, with a Plan as its JSON argument. It needs no cleanup: all state lives in its namespaces.
 */
import { partitionOfKey } from "../../../../engine/cluster/client/partitioner.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import type { ConnectionTopic } from "../../../../engine/embed/database/api.ts";
import { connect } from "../../../../engine/embed/index.ts";
import { Chance } from "../../../support/chance.ts";
import { until } from "../../../support/programs/until.ts";
import { callerOf, createTopic, reassign } from "../namespaces/clients.ts";
import { machinesOf, printLogs, supervised, tell } from "../namespaces/cluster.ts";
import { FAULTS } from "../namespaces/faults.ts";
import { Inspector } from "../namespaces/inspector.ts";
import { PORT } from "../namespaces/machine.ts";
import { hostOf, makeBridge } from "../namespaces/network.ts";
import { Recorder, requireTimeout } from "./recorder.ts";

export interface Plan {
  readonly seed: number;
  readonly rounds: number;
  /** The file that receives the operations. */
  readonly history: string;
}

const IDS = [1, 2, 3];
const TOPIC = "registers";
const PARTITIONS = [0, 1];
const KEYS_PER_ROUND = 3;
const ROTATION = ["kill", "freeze", "two-way", "reassignment", "deaf", "unplugged"];
/** A timeout that is shorter than a failover leaves outcomes unknown. */
const CLIENTS = [
  { writes: true, timeout: 60_000 },
  { writes: true, timeout: 60_000 },
  { writes: true, timeout: 500 },
  { writes: false, timeout: 60_000 },
  { writes: false, timeout: 500 },
];
/** For each key, before, during and after a fault. */
const OPERATIONS_MIN = 10;
const REJOIN_MS_MAX = 6_000;

const plan = JSON.parse(process.argv[2]!) as Plan;
await makeBridge();
const machines = machinesOf(IDS);
const chance = new Chance(plan.seed);
const admin = callerOf("admin", IDS.map(hostOf));
const inspector = new Inspector(machines);
const recorder = new Recorder();

function step<Result>(what: string, work: Promise<Result>): Promise<Result> {
  return supervised(machines, work, (isLate) =>
    isLate ? new Error(`never: ${what}: ${inspector.missing}`) : recorder.wrong,
  );
}

function goOn(when: string): Promise<void> {
  return step(`clients go on ${when}`, until(when, recorder.progress(OPERATIONS_MIN)));
}

async function mendAll(): Promise<void> {
  await Promise.all(machines.map((machine) => machine.mend()));
  await step("the cluster is whole", inspector.untilWhole());
}

/** A sick broker stays out of the ISRs twice as long with each relapse, unless it restarts. */
async function mendSoon(): Promise<void> {
  const mended = mendAll();
  if (await Promise.race([mended.then(() => true), Bun.sleep(REJOIN_MS_MAX)])) return;
  const states = await step("the ISRs are known", Promise.all(PARTITIONS.map(stateOf)));
  for (const machine of machines) {
    if (states.every(({ isrNodes }) => isrNodes.includes(machine.id))) continue;
    await FAULTS["kill"]!.strike(machine, []);
    await machine.mend();
  }
  await mended;
}

function keysOf(round: number): string[] {
  return Array.from({ length: KEYS_PER_ROUND }, (_, at) => `${round}-${at}`);
}

async function stateOf(partition: number) {
  const call = { request: metadataRequest, response: metadataResponse };
  const { topics } = await admin.anybody(call, { topics: [{ name: TOPIC }] });
  return topics[0]!.partitions.find(({ partitionIndex }) => partitionIndex === partition)!;
}

function move(partition: number, replicas: readonly number[]): Promise<void> {
  const hasMoved = async (): Promise<boolean> => {
    await reassign(admin, TOPIC, partition, replicas);
    return (await stateOf(partition)).replicaNodes.join() === replicas.join();
  };
  return step(`partition ${partition} moves`, until("a reassignment", hasMoved));
}

async function playRound(round: number): Promise<void> {
  const name = ROTATION[(round - 1) % ROTATION.length]!;
  recorder.keys = keysOf(round);
  await goOn("before the fault");
  const partition = partitionOfKey(Buffer.from(recorder.keys[0]!), PARTITIONS.length);
  const { leaderId } = await step("the leader is known", stateOf(partition));
  const victim = leaderId > 0 && (round <= ROTATION.length || chance.is(0.75)) ? leaderId : chance.one(IDS);
  const others = machines.filter(({ id }) => id !== victim);
  const otherIds = others.map(({ id }) => id);
  tell(`round ${round}/${plan.rounds}: ${name}, node ${victim}, a ${victim === leaderId ? "leader" : "follower"}`);
  if (name === "reassignment") await move(partition, otherIds);
  else await FAULTS[name]!.strike(machines[victim - 1]!, others);
  await goOn("during the fault");
  if (name === "reassignment") await move(partition, [victim, ...otherIds]);
  await mendSoon();
  await goOn("after the fault");
}

async function open(timeout: number): Promise<ConnectionTopic<number>> {
  const db = await connect(`kafka://${IDS.map((id) => `${hostOf(id)}:${PORT}`).join()}`, { timeout });
  for (;;) {
    const topic = await db.topic<number>(TOPIC).catch((error: unknown) => void requireTimeout(error));
    if (topic !== undefined) return topic;
  }
}

async function play(): Promise<void> {
  await Promise.all(machines.map((machine) => machine.format()));
  await mendAll();
  await step("the topic is made", createTopic(admin, TOPIC, [IDS, IDS.toReversed()], {}));
  await mendAll();
  const topics = await step("clients connect", Promise.all(CLIENTS.map(({ timeout }) => open(timeout))));
  recorder.keys = keysOf(1);
  CLIENTS.forEach(({ writes }, at) => recorder.start(topics[at]!, new Chance(plan.seed + 1 + at), writes));
  for (let round = 1; round <= plan.rounds; round++) await playRound(round);
  await step("clients come to rest", recorder.stop());
  // A later fault must not have undone an earlier round.
  for (const key of new Set(recorder.history.map((operation) => operation.key))) {
    if ((await recorder.get(topics[0]!, key)) === null) throw new Error(`no last read of ${key}`);
  }
}

try {
  await play();
  console.log("recorded");
} catch (error) {
  console.log(`failure: ${(error as Error).stack}`);
  printLogs(machines);
}
await Bun.write(plan.history, JSON.stringify(recorder.history));
process.exit();
