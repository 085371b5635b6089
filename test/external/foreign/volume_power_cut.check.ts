/**
 * Power cuts on a simulated cloud volume, with a random half of the requests in flight lost: while journal blocks
 * overlap, while the logs commit in rounds, and while the route changes. All that was acknowledged is there again.
 *
 *   MILLRACE_ROUNDS=30 MILLRACE_SEED=... bun test ./test/external/foreign/volume_power_cut.check.ts
 */
import { afterAll, expect, test } from "bun:test";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { CloudVolume, whyNoCloudVolumes } from "../../support/programs/cloud_volume.ts";
import { Load } from "../../support/programs/load.ts";
import { Millrace, problemsIn } from "../../support/programs/millrace.ts";
import { Program, freePort } from "../../support/programs/process.ts";
import { SeededRandom, seedFromEnvironment } from "../../support/programs/seeded_random.ts";
import { until } from "../../support/programs/until.ts";

const ROUNDS = Number(process.env["MILLRACE_ROUNDS"] ?? 30);
const MIB = 1 << 20;
const VOLUME_MIB = 600;
const ROOMY = { latencyMs: 2, bytesPerSecond: 1_000 * MIB, requestsPerSecond: 64_000 };
const FULL = { ...ROOMY, bytesPerSecond: 4 * MIB };
const OVERLAPS = "millrace_journal_overlapping_syncs_total";
const COMMIT_ROUNDS = "millrace_commit_rounds_total";
const JOURNAL_SYNCS = "millrace_journal_syncs_total";

/** Each stage sets the limits, and waits until a counter has grown by so much. */
const MOMENTS = [
  { name: "overlapping blocks", valueBytesMax: 50, stages: [[ROOMY, OVERLAPS, 20]] },
  { name: "rounds", valueBytesMax: 6_000, stages: [[FULL, COMMIT_ROUNDS, 5]] },
  { name: "the first round", valueBytesMax: 6_000, stages: [[FULL, COMMIT_ROUNDS, 1]] },
  {
    name: "the return to the journal",
    valueBytesMax: 6_000,
    stages: [
      [FULL, COMMIT_ROUNDS, 3],
      [{ ...FULL, bytesPerSecond: 30 * MIB }, JOURNAL_SYNCS, 1],
    ],
  },
] as const;

afterAll(Program.killAll);

async function counter(port: number, name: string): Promise<number> {
  const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  return Number(new RegExp(`^${name}\\S* (\\d+)`, "m").exec(page)![1]);
}

for (const fileSystem of ["ext4", "xfs"] as const) {
  const whyNot = whyNoCloudVolumes(fileSystem);
  if (whyNot !== null) console.error(`skipped: power cuts on a cloud volume: ${whyNot}`);

  test.skipIf(whyNot !== null)(
    `${ROUNDS} power cuts on ${fileSystem}`,
    async () => {
      const seed = seedFromEnvironment();
      const random = new SeededRandom(seed);
      const volume = await CloudVolume.make(fileSystem, VOLUME_MIB);
      const healthPort = freePort();
      let requestsInFlight = 0;
      try {
        await volume.allowPowerCuts();
        // Checks that run beside this one copy its mount in the same way.
        const namespace = Program.start(["unshare", "--mount", "sh", "-c", "echo copied; exec sleep infinity"]);
        await namespace.waitFor(/copied/, 60_000);
        for (let round = 0; round < ROUNDS; round++) {
          const { name, stages, valueBytesMax } = MOMENTS[round % MOMENTS.length]!;
          const where = `seed ${seed}, round ${round}, ${name}`;
          const options = { dataDir: join(volume.mountPoint, "data"), args: ["--health-port", String(healthPort)] };
          const load = new Load({
            topics: [{ name: "t", partitions: 6, configs: {} }],
            idempotentProducers: 3,
            plainProducers: 1,
            inFlightMax: 5,
            recordsPerBatchMax: 20,
            valueBytesMax,
            random,
            pauseMs: 1,
          });
          await volume.limit(ROOMY);
          const broker = await Millrace.start(options);
          await load.createTopics(broker.port);
          const running = load.run(broker.port);
          for (const [limits, metric, growth] of stages) {
            await volume.limit(limits);
            const wanted = (await counter(healthPort, metric)) + growth;
            await until(`${metric} in ${where}`, async () => (await counter(healthPort, metric)) >= wanted);
          }
          await Bun.sleep(random.between(0, 40));
          const cut = volume.cutPower();
          load.freeze();
          requestsInFlight += await cut;
          await volume.limit({ ...ROOMY, latencyMs: 0 });
          await broker.kill();
          await running;
          await volume.switchOn();

          const again = await Millrace.start(options);
          await load.settle(again.port);
          expect(await load.verify(again.port, true), `${where}\n${again.log.slice(-2_000)}`).toEqual([]);
          expect(again.log, where).not.toContain("damaged");
          await again.stop();
          expect(await problemsIn(options.dataDir), where).toBe("");
          expect(load.acknowledgedRecords, where).toBeGreaterThan(0);
          await rm(options.dataDir, { recursive: true });
        }
        expect(requestsInFlight).toBeGreaterThan(0);
      } finally {
        // A broker that still runs would keep the volume busy, and that error would hide the test's own.
        await Program.killAll();
        volume.remove();
      }
    },
    3_600_000,
  );
}
