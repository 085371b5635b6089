/**
 * Backs up a broker under load with btrfs snapshots. In both flush modes, a snapshot must contain every record
 * acknowledged before it, and a broker must be able to serve a copy of it.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { whyNoLoopDevices } from "../../support/programs/block_device.ts";
import { Load } from "../../support/programs/load.ts";
import { Millrace, problemsIn } from "../../support/programs/millrace.ts";
import { Program, hasProgram } from "../../support/programs/process.ts";
import { SeededRandom, seedFromEnvironment } from "../../support/programs/seeded_random.ts";
import { until } from "../../support/programs/until.ts";

const ROUNDS = Number(process.env["MILLRACE_ROUNDS"] ?? 5);
const RECORDS_A_ROUND = 1_000;
const DEVICE_SIZE = "2G"; // sparse
const WHY_NOT =
  whyNoLoopDevices() ?? (hasProgram("mkfs.btrfs") ? null : "no mkfs.btrfs on this machine (package btrfs-progs)");
if (WHY_NOT !== null) console.error(`skipped: snapshots of a file system: ${WHY_NOT}`);

function mustRunNow(...command: string[]): void {
  const result = Bun.spawnSync(command);
  if (!result.success) throw new Error(`${command.join(" ")}: ${result.stderr.toString()}`);
}

afterAll(Program.killAll);

for (const mode of ["commit", "os"]) {
  test.skipIf(WHY_NOT !== null)(
    `${ROUNDS} snapshots under load in mode ${mode}`,
    async () => {
      const seed = seedFromEnvironment();
      console.error(`seed ${seed}`);
      const root = mkdtempSync(join(tmpdir(), "millrace-snapshot-"));
      const mount = join(root, "mount");
      const volume = join(mount, "log");
      const args = ["--flush", mode];
      const load = new Load({
        topics: [
          { name: "plain", partitions: 2, configs: {} },
          { name: "rolled-by-size", partitions: 1, configs: { "segment.bytes": "1048576" } },
          // With this many partitions, fsyncs go through the journal.
          { name: "many", partitions: 16, configs: {} },
        ],
        idempotentProducers: 5,
        plainProducers: 3,
        inFlightMax: 5,
        recordsPerBatchMax: 20,
        valueBytesMax: 200,
        random: new SeededRandom(seed),
        pauseMs: 1,
      });
      mkdirSync(mount);
      mustRunNow("truncate", "-s", DEVICE_SIZE, join(root, "image"));
      mustRunNow("mkfs.btrfs", "-q", join(root, "image"));
      mustRunNow("mount", "-o", "loop", join(root, "image"), mount);
      try {
        mustRunNow("btrfs", "subvolume", "create", volume);
        const broker = await Millrace.start({ dataDir: join(volume, "data"), args });
        await load.createTopics(broker.port);
        for (let round = 0; round < ROUNDS; round++) {
          const where = `seed ${seed}, round ${round}`;
          const before = load.acknowledgedRecords;
          const running = load.run(broker.port);
          await until("something to lose", () => load.acknowledgedRecords > before + RECORDS_A_ROUND);
          load.freeze();
          // A snapshot flushes dirty pages, but can miss a page that is already under writeback.
          if (mode === "os") mustRunNow("sync", "--file-system", volume);
          const snapshot = join(mount, `snapshot-${round}`);
          mustRunNow("btrfs", "subvolume", "snapshot", "-r", volume, snapshot);
          await running;
          expect(await problemsIn(join(snapshot, "data")), where).toBe("");
          const copy = join(mount, `copy-${round}`);
          mustRunNow("cp", "-a", join(snapshot, "data"), copy);
          const restored = await Millrace.start({ dataDir: copy, args });
          expect(await load.verify(restored.port, true), where).toEqual([]);
          await restored.stop();
          expect(await problemsIn(copy), where).toBe("");
          await load.settle(broker.port);
        }
        await broker.stop();
      } finally {
        await Program.killAll();
        mustRunNow("umount", "--lazy", mount);
        rmSync(root, { recursive: true });
      }
    },
    1_800_000,
  );
}
