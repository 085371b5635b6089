/**
 * Kills and power cuts of three nodes during erasures and purges. In each round, one node is also away over an erasure
 * and the others' purge.
 *
 *   MILLRACE_ROUNDS=20 MILLRACE_SEED=... bun test ./test/external/foreign/erasure_faults.check.ts
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { electLeadersRequest, electLeadersResponse } from "../../../engine/core/wire/api/43_elect_leaders.ts";
import { connect } from "../../../engine/embed/index.ts";
import type { ConnectionTopic } from "../../../engine/embed/index.ts";
import { checkErrors } from "../../support/check_errors.ts";
import { filesWith } from "../../support/connection/holders.ts";
import { WholeNode, eventually } from "../../support/node/nodes.ts";
import { PowerCutMachine, whyNoPowerCuts } from "../../support/programs/block_device.ts";
import { millrace } from "../../support/programs/millrace.ts";
import { Program, freePorts, mustRun } from "../../support/programs/process.ts";
import { SeededRandom, seedFromEnvironment } from "../../support/programs/seeded_random.ts";

const ROUNDS = Number(process.env["MILLRACE_ROUNDS"] ?? 10);
const WHY_NO_CUTS = whyNoPowerCuts();
if (WHY_NO_CUTS !== null) console.error(`skipped: power cuts during erasures: ${WHY_NO_CUTS}`);

const IDS = [1, 2, 3];
const PARTITIONS = 2;
const BATCHES_PER_FILL = 30;
const PROPERTIES = {
  "controller.listener.names": "CONTROLLER",
  "broker.heartbeat.interval.ms": "200",
  "broker.session.timeout.ms": "3000",
  "replica.lag.time.max.ms": "3000",
  "controller.quorum.fetch.timeout.ms": "1000",
  "controller.quorum.election.timeout.ms": "300",
  "default.replication.factor": "3",
  "min.insync.replicas": "2",
  "transaction.state.log.num.partitions": "1",
};

interface Host {
  readonly node: WholeNode;
  /** Null: its faults are kills. */
  readonly machine: PowerCutMachine | null;
}

/** What was acknowledged. Every key and value of a secret has its name, and no other record does. */
class Model {
  readonly kept = new Set<string>();
  readonly erased: string[] = [];
  readonly #topic: ConnectionTopic<string>;

  constructor(topic: ConnectionTopic<string>) {
    this.#topic = topic;
  }

  /** Spreads the secret over several segments, in batches of its own and among other keys. */
  async fill(secret: string): Promise<void> {
    for (let at = 0; at < BATCHES_PER_FILL; at++) {
      const partition = at % PARTITIONS;
      const values = Array.from({ length: at % 5 === 0 ? 0 : 20 }, (_, n) =>
        `kept ${this.kept.size + n} `.padEnd(200, "."),
      );
      const others = values.map((value, n) => ({ key: `other ${partition} ${n}`, value }));
      await this.#topic.append([{ key: `${secret}/${partition}`, value: `${secret} ${at}` }, ...others], { partition });
      for (const value of values) this.kept.add(value);
    }
  }

  async erase(secret: string, byPrefix: boolean): Promise<void> {
    if (byPrefix) await this.#topic.erase({ prefix: secret });
    else for (let partition = 0; partition < PARTITIONS; partition++) await this.#topic.erase(`${secret}/${partition}`);
    this.erased.push(secret);
  }

  async verify(): Promise<void> {
    const values = await Array.fromAsync(this.#topic.read(), ({ value }) => value!);
    const keys = await Array.fromAsync(this.#topic.keys());
    expect([...values, ...keys].filter((text) => this.erased.some((secret) => text.includes(secret)))).toEqual([]);
    expect(values.filter((value) => value.startsWith("kept")).sort()).toEqual([...this.kept].sort());
  }
}

async function crash(hosts: readonly Host[]): Promise<void> {
  // A stopped process starts no fsync while the other devices are copied.
  for (const { node } of hosts) node.signal("SIGSTOP");
  for (const { machine } of hosts) machine?.copyDevice();
  await Promise.all(hosts.map(({ node }) => node.kill()));
  for (const { machine } of hosts) machine?.switchOn();
}

/** Starts what is down, and moves the leaders back, so that a replica which was away also serves. */
async function makeWhole(hosts: readonly Host[]): Promise<void> {
  await Promise.all(hosts.filter(({ node }) => !node.isRunning).map(({ node }) => node.start()));
  const { node } = hosts[0]!;
  await eventually(async () => {
    await node.ask(electLeadersRequest, electLeadersResponse, { electionType: 0, topicPartitions: null });
    const { topics } = await node.ask(metadataRequest, metadataResponse, {
      topics: null,
      allowAutoTopicCreation: false,
    });
    const partitions = topics.flatMap((topic) => topic.partitions);
    return partitions.length > 0 && partitions.every(({ isrNodes }) => isrNodes.length === IDS.length);
  }, Boolean);
}

async function check(hosts: readonly Host[], random: SeededRandom): Promise<void> {
  await Promise.all(hosts.map(({ node }) => node.start()));
  const servers = hosts.map(({ node }) => `127.0.0.1:${node.port}`).join();
  await using db = await connect(`kafka://${servers}`);
  const topic = await db.topic<string>("t", { partitions: PARTITIONS, config: { "internal.segment.bytes": "20000" } });
  const model = new Model(topic);
  const holders = () =>
    model.erased.flatMap((secret) =>
      hosts.flatMap(({ node }) => filesWith(node.dir, secret).map((name) => `${node.id}: ${name}: ${secret}`)),
    );
  let purgeMs = 300;
  for (let round = 0; round < ROUNDS; round++) {
    const missed = `secret-${round}-missed`;
    const interrupted = `secret-${round}-interrupted`;
    for (const secret of [missed, interrupted]) await model.fill(secret);

    const away = hosts[random.between(0, 2)]!;
    await crash([away]);
    await model.erase(missed, round % 2 === 0);
    const isOnlyAway = ({ left }: { left: readonly { nodeId: number }[] }) =>
      left.every(({ nodeId }) => nodeId === away.node.id);
    expect((await eventually(() => topic.purge(), isOnlyAway)).left).not.toEqual([]);
    await model.verify();
    await makeWhole(hosts);
    await model.verify();

    // The moment of the crash is the input of this test. The erasure has to get through it, and the purge may fail.
    const erasing = eventually(() => model.erase(interrupted, round % 2 === 1).then(() => true), Boolean);
    const purging = erasing.then(() => topic.purge()).catch(() => null);
    await Bun.sleep(random.between(0, purgeMs));
    await crash(round % 2 === 0 ? hosts : [hosts[random.between(0, 2)]!]);
    await makeWhole(hosts);
    await Promise.all([erasing, purging]);
    await model.verify();

    await eventually(
      () => topic.purge(),
      ({ left }) => left.length === 0,
    );
    expect(holders(), `round ${round}`).toEqual([]);

    // What a purge has reported as done must outlast a crash.
    const last = `secret-${round}-purged`;
    await model.fill(last);
    const startMs = performance.now();
    await model.erase(last, false);
    expect((await topic.purge()).left).toEqual([]);
    purgeMs = Math.ceil(performance.now() - startMs);
    await crash(hosts);
    expect(holders(), `round ${round}, after a crash`).toEqual([]);
    expect(hosts.flatMap(({ node }) => checkErrors([node.dir]))).toEqual([]);
    await makeWhole(hosts);
    await model.verify();
    console.error(`round ${round + 1}/${ROUNDS}, ${model.kept.size} records kept, a purge takes ${purgeMs} ms`);
  }
  const compare = () => millrace(["cluster", "compare", "--bootstrap-server", servers]);
  // Exit code 1: a replica lags.
  expect(await eventually(compare, ({ code }) => code !== 1)).toMatchObject({ code: 0 });
}

async function onNewHosts(cutsPower: boolean): Promise<void> {
  const seed = seedFromEnvironment();
  console.error(`seed ${seed}`);
  const root = mkdtempSync(join(tmpdir(), "millrace-erasure-"));
  const ports = freePorts(2 * IDS.length);
  const voters = IDS.map((id) => `${id}@127.0.0.1:${ports[id - 1]}`).join();
  const hosts = IDS.map((id): Host => {
    const machine = cutsPower ? new PowerCutMachine() : null;
    const place = { id, role: "broker,controller" as const, controllerPort: ports[id - 1]!, port: ports[id + 2]! };
    const properties = { ...PROPERTIES, "controller.quorum.voters": voters };
    return { machine, node: new WholeNode(machine?.mountPoint ?? root, place, properties) };
  });
  try {
    for (const { machine } of hosts) if (machine !== null) await mustRun(["sync", "--file-system", machine.mountPoint]);
    await check(hosts, new SeededRandom(seed));
  } catch (error) {
    for (const { node } of hosts) console.error(`node ${node.id}:\n${node.log.slice(-2_000)}`);
    throw error;
  } finally {
    await Promise.all(hosts.map(({ node }) => node.kill()));
    for (const { machine } of hosts) machine?.remove();
    rmSync(root, { recursive: true });
  }
}

afterAll(Program.killAll);

test(`${ROUNDS} rounds of kills leave no erased byte, and lose no other record`, () => onNewHosts(false), 3_600_000);

test.skipIf(WHY_NO_CUTS !== null)(
  `${ROUNDS} rounds of power cuts leave no erased byte, and lose no other record`,
  () => onNewHosts(true),
  3_600_000,
);
