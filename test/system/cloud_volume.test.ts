/** The simulated volume of the benchmarks. Times have only lower bounds, which hold on a busy machine too. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CloudVolume, whyNoCloudVolumes } from "../support/programs/cloud_volume.ts";
import type { VolumeLimits } from "../support/programs/cloud_volume.ts";
import { mustRun } from "../support/programs/process.ts";

setDefaultTimeout(240_000);
const BLOCK_BYTES = 64 << 10;
const BLOCKS = 10;
const AMPLE: VolumeLimits = { latencyMs: 0, bytesPerSecond: 1e10, requestsPerSecond: 1e6 };
/** What an idle volume saves up of its budgets. */
const SAVED_MS = 100;

for (const fileSystem of ["ext4", "xfs"] as const) {
  describe.skipIf(whyNoCloudVolumes(fileSystem) !== null)(fileSystem, () => {
    const data = randomBytes(BLOCKS * BLOCK_BYTES);
    let volume: CloudVolume;
    let path: string;
    beforeAll(async () => {
      volume = await CloudVolume.make(fileSystem, 300);
      path = join(volume.mountPoint, "data");
      writeFileSync(path, data, { flush: true });
    });
    afterAll(() => volume.remove());

    test.each([
      ["latency", { latencyMs: 10 }, BLOCKS * 10],
      ["bytes", { bytesPerSecond: 5 * data.length }, 200 - SAVED_MS],
      ["requests", { requestsPerSecond: 5 * BLOCKS }, 200 - SAVED_MS],
    ])("returns what was written, within its limit of %s", async (_, limit, msMin) => {
      await volume.limit({ ...AMPLE, ...limit });
      const before = volume.counters();
      const beganMs = performance.now();
      const copy = join(volume.mountPoint, "copy");
      await mustRun(["dd", `if=${path}`, `of=${copy}`, `bs=${BLOCK_BYTES}`, "iflag=direct"]);
      expect(performance.now() - beganMs).toBeGreaterThanOrEqual(msMin);
      await volume.limit(AMPLE);
      expect(readFileSync(copy).equals(data)).toBe(true);
      expect(volume.counters().bytesRead - before.bytesRead).toBeGreaterThanOrEqual(data.length);
      expect(volume.counters().requests - before.requests).toBeGreaterThanOrEqual(BLOCKS);
    });

    test("leaves nothing behind", () => {
      expect(volume.counters().bytesWritten).toBeGreaterThanOrEqual(data.length);
      volume.remove();
      expect(existsSync(join(volume.mountPoint, ".."))).toBe(false);
    });
  });
}
