/** A file system that fills up under a broker. */
import { expect } from "bun:test";
import { closeSync, openSync, statfsSync, unlinkSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { checkErrors } from "../check_errors.ts";
import { Load } from "./load.ts";
import type { LoadOptions } from "./load.ts";
import { Millrace } from "./millrace.ts";
import { mustRun, run } from "./process.ts";
import { until } from "./until.ts";

function freeBytes(dir: string): number {
  const { bavail, bsize } = statfsSync(dir);
  return bavail * bsize;
}

/** Leaves about `bytes` free on the file system of `dir`; 0: not a block. */
export function fillDisk(dir: string, bytes: number): string {
  const filler = join(dir, "filler");
  const descriptor = openSync(filler, "w");
  const chunk = new Uint8Array(1 << 20);
  try {
    while (freeBytes(dir) > bytes) writeSync(descriptor, chunk);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
  } finally {
    closeSync(descriptor);
  }
  return filler;
}

/** Also takes the blocks that only root may use. Returns the files that do. */
export async function fillCompletely(mountPoint: string): Promise<string[]> {
  const sizes = ["1M", "1k"];
  const fillerOf = (size: string) => `${mountPoint}/filler-${size}`;
  for (const size of sizes) {
    await run(["dd", "if=/dev/zero", `of=${fillerOf(size)}`, `bs=${size}`, "oflag=append", "conv=notrunc"]);
    await mustRun(["sync", "--file-system", mountPoint]);
  }
  expect(() => writeFileSync(join(mountPoint, "more"), new Uint8Array(8_192))).toThrow("ENOSPC");
  return sizes.map(fillerOf);
}

/** Asserts that produce is refused, that reading goes on, and that produce resumes once there is space. */
export async function resumesAfterFullDisk(mountPoint: string, leftBytes: number, options: LoadOptions): Promise<void> {
  const dataDir = join(mountPoint, "data");
  const load = new Load(options);
  const broker = await Millrace.start({ dataDir });
  await load.createTopics(broker.port);
  const running = load.run(broker.port);
  await until("some records", () => load.acknowledgedRecords > 500);
  const filler = fillDisk(mountPoint, leftBytes);
  await until("a refusal", () => load.storageErrors > 0);
  expect(broker.hasExited).toBe(false);
  const refusedAt = load.acknowledgedRecords;
  expect(Math.max(...(await load.endOffsets(broker.port)))).toBeGreaterThan(0);
  unlinkSync(filler);
  await until("produce to resume", () => load.acknowledgedRecords > refusedAt + 500);
  load.stop();
  await running;
  await load.settle(broker.port);
  expect(await load.verify(broker.port, true), `seed ${options.random.seed}`).toEqual([]);
  await broker.stop();
  expect(checkErrors([dataDir])).toEqual([]);
  const again = await Millrace.start({ dataDir });
  expect(await load.verify(again.port, true), `seed ${options.random.seed}`).toEqual([]);
  await again.stop();
}
