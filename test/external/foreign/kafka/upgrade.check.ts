/**
 * Upgrades from earlier releases in this repository's history while Kafka's producer and consumer run. The clients must
 * see no error and lose no record.
 */
import { afterEach, describe, expect, test } from "bun:test";
import { dirname } from "node:path";
import { machines } from "../../../support/node/machines.ts";
import type { Machine } from "../../../support/node/machines.ts";
import { MAIN, problemsIn } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { hasRelease, unpackRelease } from "../../../support/programs/release.ts";
import { SteadyLoad } from "../../../support/programs/steady_load.ts";
import { whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
/** The first release, which has no cluster support, and the previous release. */
const [FIRST, BEFORE] = ["b466281", "60d37ca"];
const WHY_NOT = whyNoKafka() ?? ([FIRST, BEFORE].every(hasRelease) ? null : "this clone lacks the earlier releases");
if (WHY_NOT !== null) console.error(`skipped: upgrades under load: ${WHY_NOT}`);

const NOW = [process.execPath, MAIN];
const machine = machines();
afterEach(() => Program.killAll());

/** Unpacks a release and returns the command that runs it. */
async function release(commit: string): Promise<string[]> {
  return [process.execPath, await unpackRelease(commit, machine().dir)];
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

describe.skipIf(WHY_NOT !== null)("under load", () => {
  test(
    "a cluster of the release before is upgraded node by node, restarted, and one node goes back",
    async () => {
      const nodes = [machine(), machine(), machine()] as const;
      const [first] = nodes;
      const before = await release(BEFORE);
      const start = (node: Machine, command: string[]) => {
        node.command = command;
        return node.start("--controller-port", String(node.port + 1), ...(node === first ? [] : first.join));
      };
      for (const node of nodes) await start(node, before);
      await first.says(
        "topics --create --topic orders --partitions 3 --replication-factor 3 --config min.insync.replicas=2",
      );
      await first.untilWell();
      const load = await loadOn(first);
      for (const [node, command] of [
        ...[...nodes, ...nodes].map((each) => [each, NOW] as const),
        [nodes[1], before] as const,
      ]) {
        expect(await node.program!.stop()).toBe(0);
        await start(node, command);
        await Promise.all([node.untilWell(), load.goesOn()]);
      }
      await expectEachOnce(load, first);
    },
    TIMEOUT_MS,
  );

  test(
    "a directory of the first release grows to three nodes, which go on without it",
    async () => {
      const [first, second, third] = [machine(), machine(), machine()];
      first.command = await release(FIRST);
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
