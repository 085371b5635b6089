/**
 * Power cuts of a machine with several brokers under load. Each start has another count, so cuts also fall into joins,
 * moves and the deletion of a surplus broker. With one replica, every acknowledged record depends on this one device.
 *
 *   MILLRACE_ROUNDS=20 MILLRACE_SEED=... bun test ./test/external/foreign/machine_power_cut.check.ts
 */
import { afterAll, expect, test } from "bun:test";
import { Service, Writers, childrenOf, isGone } from "../../support/node/services.ts";
import { PowerCutMachine, whyNoPowerCuts } from "../../support/programs/block_device.ts";
import { Program } from "../../support/programs/process.ts";
import { SeededRandom, seedFromEnvironment } from "../../support/programs/seeded_random.ts";
import { until } from "../../support/programs/until.ts";

const ROUNDS = Number(process.env["MILLRACE_ROUNDS"] ?? 20);
const WHY_NOT = whyNoPowerCuts();
if (WHY_NOT !== null) console.error(`skipped: power cuts of a machine with several brokers: ${WHY_NOT}`);

const PARTITIONS = 6;
const COUNTS = [3, 3, 1, 2, 1, 3, 2];

async function cutPower(node: Service, machine: PowerCutMachine): Promise<void> {
  const program = node.program!;
  program.signal("SIGSTOP");
  const children = childrenOf(program.pid);
  for (const pid of children) process.kill(pid, "SIGSTOP");
  machine.copyDevice();
  await program.kill();
  // They are killed with their parent, and the device is busy until they have closed their files.
  await until("the brokers have gone", () => children.every(isGone));
  machine.switchOn();
}

afterAll(Program.killAll);

test.skipIf(WHY_NOT !== null)(
  `${ROUNDS} power cuts while the number of brokers changes lose no acknowledged record`,
  async () => {
    const seed = seedFromEnvironment();
    console.error(`seed ${seed}`);
    const random = new SeededRandom(seed);
    const machine = new PowerCutMachine();
    const node = new Service(`${machine.mountPoint}/data`);
    try {
      await node.serve(2, "--create-topics", `events:${PARTITIONS}:1`);
      const writers = new Writers([node], "events", PARTITIONS);
      for (let round = 0; round < ROUNDS; round++) {
        await writers.goOn();
        await Bun.sleep(random.between(0, 2_500));
        await cutPower(node, machine);
        await node.serve(COUNTS[round % COUNTS.length]!);
        console.error(`cut ${round + 1}/${ROUNDS}`);
      }
      await node.untilSettled(COUNTS[(ROUNDS - 1) % COUNTS.length]!);
      await writers.goOn();
      expect(await writers.lost()).toEqual([]);
      expect(await node.program!.stop()).toBe(0);
    } finally {
      await node.program?.kill();
      machine.remove();
    }
  },
  3_600_000,
);
