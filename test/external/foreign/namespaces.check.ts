/**
 * Injects faults into real nodes, each with its own network namespace and disk, and checks the clients' history against
 * the logs. The host's network, firewall and mounts are not touched.
 *
 *   MILLRACE_ROUNDS=200 MILLRACE_NODES=5 MILLRACE_FAULTS=ring,kill \
 *     npm test -- ./test/external/foreign/namespaces.check.ts
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { runApart, whyNoNamespaces } from "./namespaces/apart.ts";
import { FAULTS } from "./namespaces/faults.ts";
import type { Plan } from "./namespaces/rounds.ts";
import { whyNoPowerCuts } from "../../support/programs/block_device.ts";
import { seedFromEnvironment } from "../../support/programs/seeded_random.ts";

const PLAN: Plan = {
  seed: seedFromEnvironment(),
  nodes: Number(process.env["MILLRACE_NODES"] ?? 3),
  rounds: Number(process.env["MILLRACE_ROUNDS"] ?? 7),
  faults: process.env["MILLRACE_FAULTS"]?.split(",") ?? Object.keys(FAULTS),
  properties: {},
};
/** This timeout only guards against hangs. */
const ROUND_MS_MAX = 600_000;
const WHY_NOT = whyNoPowerCuts() ?? whyNoNamespaces();
if (WHY_NOT !== null) console.error(`skipped: network namespaces: ${WHY_NOT}`);

/** Returns the verdict on the first line, followed by the node logs on failure. */
async function play(plan: Plan): Promise<string> {
  const unknown = plan.faults.find((name) => !(name in FAULTS));
  if (unknown !== undefined) throw new Error(`no fault ${unknown}: there are ${Object.keys(FAULTS).join(", ")}`);
  return runApart(join(import.meta.dir, "namespaces/rounds.ts"), plan);
}

test.skipIf(WHY_NOT !== null)(
  `${PLAN.rounds} rounds of faults on ${PLAN.nodes} nodes`,
  async () => {
    console.error(`seed ${PLAN.seed}`);
    expect(await play(PLAN)).toBe("no anomaly\n");
  },
  PLAN.rounds * ROUND_MS_MAX,
);

test.skipIf(WHY_NOT !== null)(
  "a loss is noticed: nodes that do not wait for their disks lose power together",
  async () => {
    // The run ends at the first anomaly. Extra rounds cover a power cut that comes just after a writeback.
    const plan = { ...PLAN, nodes: 3, rounds: 10, faults: ["blackout"], properties: { "flush.mode": "os" } };
    const verdict = await play(plan);
    console.error(verdict.split("\n", 1)[0]);
    expect(verdict).toStartWith("anomaly: ");
  },
  ROUND_MS_MAX,
);
