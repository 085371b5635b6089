import { expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { VolumeTrial } from "../../../engine/storage/directory/volume_trial.ts";
import { Lifetime } from "../../../engine/io/async/lifetime.ts";
import { SystemClock, pause } from "../../../engine/io/clock.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { SystemRandom } from "../../../engine/io/random.ts";
import { DescriptorPool } from "../../../engine/io/system/disk_descriptors.ts";
import { NodeDisk } from "../../../engine/io/system/disk_node.ts";
import { loadNative } from "../../../native/native.ts";

test("test writes reach a real disk at no more than the target, and leave no file", async () => {
  const dir = mkdtempSync(join(tmpdir(), "millrace-trial-"));
  const disk = new NodeDisk({ native: loadNative(), descriptors: new DescriptorPool(4), readOnly: false });
  const clock = new SystemClock();
  const lifetime = new Lifetime(clock);
  const place = { dir, disk };
  const trial = new VolumeTrial({ place, clock, lifetime, logger: SILENT_LOGGER, random: new SystemRandom() });
  try {
    const beganMs = clock.monotonicMs();
    trial.follow({ bytesPerMs: 10_000, requestsPerMs: 0.1 });
    while (disk.volume.done.bytes < 1_000_000) await pause(5);
    expect(clock.monotonicMs() - beganMs).toBeGreaterThan(90);
    expect(readdirSync(dir)).toEqual([]);
    expect(disk.fault).toBeNull();
  } finally {
    lifetime.stop();
    rmSync(dir, { recursive: true });
  }
});
