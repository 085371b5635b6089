/**
 * Upgrades from the previous release while Kafka's producer and consumer run. The clients must see no error and lose no
 * record.
 */
import { afterEach, describe, expect, test } from "bun:test";
import { dirname } from "node:path";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { batchOf } from "../../../support/broker/harness.ts";
import { machines } from "../../../support/node/machines.ts";
import type { Machine } from "../../../support/node/machines.ts";
import { MAIN, problemsIn } from "../../../support/programs/millrace.ts";
import { Program, freePort } from "../../../support/programs/process.ts";
import { PREVIOUS_RELEASE, hasRelease, unpackRelease } from "../../../support/programs/release.ts";
import { SteadyLoad } from "../../../support/programs/steady_load.ts";
import { eventually } from "../../../support/node/nodes.ts";
import { scrape } from "../../../support/scrape.ts";
import { whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const PROBES = 50;
const WHY_NOT = whyNoKafka() ?? (hasRelease(PREVIOUS_RELEASE) ? null : "this clone lacks the previous release");
if (WHY_NOT !== null) console.error(`skipped: upgrades under load: ${WHY_NOT}`);

const NOW = [process.execPath, MAIN];
const machine = machines();
afterEach(() => Program.killAll());

/** Unpacks the previous release and returns the command that runs it. */
async function previousRelease(): Promise<string[]> {
  return [process.execPath, await unpackRelease(PREVIOUS_RELEASE, machine().dir)];
}

async function loadOn(node: Machine): Promise<SteadyLoad> {
  const load = await SteadyLoad.start(dirname(node.dir), node.address, "orders");
  await load.goesOn();
  return load;
}

async function expectEachOnce(load: SteadyLoad, node: Machine): Promise<void> {
  const acknowledged = await load.end();
  const stored = (await node.says("consume --topic orders --from-beginning --exit-at-end")).trim().split("\n");
  expect(stored.toSorted()).toEqual(acknowledged.toSorted());
}

async function sendProbe(client: Client, index: number): Promise<void> {
  const topicData = [{ name: "probes", partitionData: [{ index, records: batchOf(["probe"]) }] }];
  const request = { transactionalId: null, acks: -1, timeoutMs: 60_000, topicData };
  const { responses } = await client.call({ request: produceRequest, response: produceResponse }, request, 11);
  const { errorCode } = responses[0]!.partitionResponses[0]!;
  if (errorCode !== 0) throw new Error(`produce to probes-${index}: error ${errorCode}`);
}

/** Writes to a partition that `node` leads, one record at a time, and counts its followers' requests meanwhile. */
async function probe(node: Machine, healthPort: number, partition: number) {
  const client = await Client.connect({ host: "127.0.0.1", port: node.port, clientId: "probe" });
  try {
    const before = await scrape(healthPort);
    for (let sent = 0; sent < PROBES; sent++) await sendProbe(client, partition);
    const after = await scrape(healthPort);
    const added = (name: string): number => (after.get(name) ?? 0) - (before.get(name) ?? 0);
    return {
      fetches: added('kafka_network_requestmetrics_requests_total{request="FetchFollower"}'),
      heartbeats: added('kafka_network_requestmetrics_requests_total{request="ReplicaStream"}'),
      underReplicated: after.get("kafka_server_replicamanager_underreplicatedpartitions"),
    };
  } finally {
    client.close();
  }
}

/**
 * Heartbeats only show that a stream is open. With acks=all, an in-sync follower that fetches needs a request for each
 * probe, so far fewer fetches show that streams carried the records to both followers.
 */
async function untilStreaming(node: Machine, healthPort: number, partition: number): Promise<void> {
  await eventually(
    () => probe(node, healthPort, partition),
    ({ fetches, heartbeats, underReplicated }) => underReplicated === 0 && heartbeats > 0 && fetches < PROBES / 2,
  );
}

describe.skipIf(WHY_NOT !== null)("under load", () => {
  test(
    `a cluster of ${PREVIOUS_RELEASE} is upgraded and rolled back node by node, with streams between the versions`,
    async () => {
      const nodes = [machine(), machine(), machine()] as const;
      const [first] = nodes;
      const healthPorts = nodes.map(() => freePort());
      const old = await previousRelease();
      const start = (node: Machine, command: string[]) => {
        node.command = command;
        const health = ["--health-port", String(healthPorts[nodes.indexOf(node)])];
        // A restarted node must lead again, so that each version streams to the other.
        const leads = ["--set", "leader.imbalance.check.interval.seconds=1"];
        const joins = node === first ? [] : first.join;
        return node.start("--controller-port", String(node.port + 1), ...health, ...leads, ...joins);
      };
      for (const node of nodes) await start(node, old);
      await first.says(
        "topics --create --topic orders --partitions 3 --replication-factor 3 --config min.insync.replicas=2",
      );
      await first.says(
        "topics --create --topic probes --replica-assignment 1:2:3,2:3:1,3:1:2 --config min.insync.replicas=2",
      );
      await first.untilWell();
      const load = await loadOn(first);
      const untilAllStream = () => Promise.all(nodes.map((node, at) => untilStreaming(node, healthPorts[at]!, at)));
      await untilAllStream();
      for (const command of [NOW, old]) {
        for (const node of nodes) {
          expect(await node.program!.stop()).toBe(0);
          await start(node, command);
          await node.untilWell();
          await Promise.all([untilAllStream(), load.goesOn()]);
        }
      }
      await expectEachOnce(load, first);
    },
    TIMEOUT_MS,
  );

  test(
    "a directory of the previous release grows to three nodes, which go on without it",
    async () => {
      const first = machine();
      const second = machine();
      const third = machine();
      first.command = await previousRelease();
      await first.start();
      await first.says("topics --create --topic orders --partitions 3");
      const load = await loadOn(first);
      await first.until("groups --list", /^g$/m);
      expect(await first.program!.stop()).toBe(0);
      first.command = NOW;
      await first.start();
      await load.goesOn();
      await Promise.all([second.start(...first.join), third.start(...first.join)]);
      await first.says("topics --alter --topic orders --replication-factor 3");
      await first.untilWell();
      await first.says("cluster remove 1 --fewer-replicas");
      expect(await first.program!.exited).toBe(0);
      await load.goesOn();
      await expectEachOnce(load, second);
      expect(await problemsIn(first.dir)).toBe("");
    },
    TIMEOUT_MS,
  );
});
