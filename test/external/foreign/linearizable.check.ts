/**
 * Clients of the library's `connect` use a few keys on three real nodes, with one fault in each round. Porcupine then
 * searches their history for a linearization.
 *
 *   MILLRACE_ROUNDS=100 npm test -- ./test/external/foreign/linearizable.check.ts
 */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { whyNoPowerCuts } from "../../support/programs/block_device.ts";
import { whyNoPrograms } from "../../support/programs/obtained.ts";
import { mustFetch, mustRun } from "../../support/programs/process.ts";
import { seedFromEnvironment } from "../../support/programs/seeded_random.ts";
import { withStaleRead } from "./linearizable/history.ts";
import type { Operation } from "./linearizable/history.ts";
import type { Plan } from "./linearizable/rounds.ts";
import { runApart, whyNoNamespaces } from "./namespaces/apart.ts";

const ROUNDS = Number(process.env["MILLRACE_ROUNDS"] ?? 6);
/** This timeout only guards against hangs. */
const STEP_MS_MAX = 600_000;
const SOURCE = join(import.meta.dir, "linearizable");
const WHY_NOT = whyNoPrograms(["go"]) ?? whyNoPowerCuts() ?? whyNoNamespaces();
if (WHY_NOT !== null) console.error(`skipped: linearizable keys: ${WHY_NOT}`);

test.skipIf(WHY_NOT !== null)(
  `each key is linearizable through ${ROUNDS} rounds of faults, and a planted stale read is found`,
  async () => {
    const dir = mkdtempSync(join(tmpdir(), "millrace-linearizable-"));
    const checker = join(dir, "checker");
    await mustFetch(["go", "build", "-buildvcs=false", "-o", checker, "."], { cwd: SOURCE, timeoutMs: STEP_MS_MAX });
    const anomaliesIn = async (operations: readonly Operation[]): Promise<string> =>
      (await mustRun([checker], { input: JSON.stringify(operations), timeoutMs: STEP_MS_MAX })).stdout;

    const plan: Plan = { seed: seedFromEnvironment(), rounds: ROUNDS, history: join(dir, "history.json") };
    console.error(`seed ${plan.seed}; after a failure the history stays in ${plan.history}`);
    expect(await runApart(join(SOURCE, "rounds.ts"), plan)).toBe("recorded\n");
    const history = (await Bun.file(plan.history).json()) as Operation[];
    const byOutcome = Map.groupBy(history, ({ outcome }) => outcome);
    console.error(Array.from(byOutcome, ([outcome, { length }]) => `${outcome}: ${length}`).join(", "));
    expect(await anomaliesIn(history)).toBe("");

    const planted = withStaleRead(history);
    expect(await anomaliesIn(planted)).toBe(`${planted[0]!.key}: Illegal\n`);
    rmSync(dir, { recursive: true });
  },
  (ROUNDS + 3) * STEP_MS_MAX,
);
