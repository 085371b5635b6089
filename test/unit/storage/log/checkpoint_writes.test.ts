import { expect, test } from "bun:test";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { SLICE_MS } from "../../../../engine/io/async/turn.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { OffsetCheckpoint, formatOffsetCheckpoint } from "../../../../engine/storage/log/checkpoint_file.ts";
import { DirectoryCheckpoints } from "../../../../engine/storage/log/directory_checkpoints.ts";
import { DATA, formattedDisk } from "../../../support/directory_harness.ts";
import { microtasks } from "../../../support/log_harness.ts";
import { SlowClock } from "../../../support/slow_clock.ts";
import { withoutChecksums } from "../../../support/checkpoints.ts";

test("callers that share a write of a checkpoint file all wait for it", async () => {
  const disk = formattedDisk();
  const writes: (() => void)[] = [];
  const write = disk.replaceFileLater.bind(disk);
  disk.replaceFileLater = (path, bytes) => new Promise<void>((go) => writes.push(go)).then(() => write(path, bytes));
  const checkpoints = new DirectoryCheckpoints(disk, DATA, SILENT_LOGGER);
  const persisted: number[] = [];
  const persist = async (partition: number) => {
    await checkpoints.persistRecoveryPoint("t", partition, 7 as Offset);
    persisted.push(new DirectoryCheckpoints(disk, DATA, SILENT_LOGGER).of("t", partition).recoveryPoint);
  };
  const first = persist(0);
  await microtasks();
  const later = [persist(1), persist(2)];
  for (let round = 0; round < 3; round++) {
    writes.shift()?.();
    await microtasks();
  }
  await Promise.all([first, ...later]);
  expect(persisted).toEqual([7, 7, 7]);
});

test("a large checkpoint file is formatted in slices, and a change formats only its own lines again", async () => {
  const disk = formattedDisk();
  const clock = new SlowClock();
  const checkpoints = new DirectoryCheckpoints(disk, DATA, SILENT_LOGGER, clock);
  for (let partition = 0; partition < 5_000; partition++) checkpoints.setRecoveryPoint("t", partition, 1 as Offset);
  clock.stepMs = SLICE_MS;
  const turnsOf = async (offset: number): Promise<number> => {
    let turns = 0;
    await clock.finish(checkpoints.persistRecoveryPoint("t", 9, offset as Offset), () => turns++);
    expect(new DirectoryCheckpoints(disk, DATA, SILENT_LOGGER).of("t", 9).recoveryPoint).toBe(offset as Offset);
    return turns;
  };
  expect(await turnsOf(2)).toBeGreaterThanOrEqual(20);
  expect(await turnsOf(3)).toBe(2);
});

test("a checkpoint file has the entries of a map after any changes", () => {
  const checkpoint = new OffsetCheckpoint();
  const model = new Map<string, number>();
  let seed = 1;
  const below = (count: number): number => (seed = (seed * 48_271) % 0x7fff_ffff) % count;
  for (let step = 1; step <= 12_000; step++) {
    const topic = `t${below(40)}`;
    const partition = below(30);
    if (below(10) < (step <= 6_000 ? 8 : 1)) {
      checkpoint.set(topic, partition, step as Offset);
      model.set(`${topic} ${partition}`, step);
    } else {
      checkpoint.delete(topic, partition);
      model.delete(`${topic} ${partition}`);
    }
    if (step % 50 !== 0) continue;
    const [version, count, ...lines] = withoutChecksums(formatOffsetCheckpoint(checkpoint)).toString().split("\n");
    expect([version, count, lines.pop()]).toEqual(["0", String(model.size), ""]);
    expect(lines.sort()).toEqual(Array.from(model, (entry) => entry.join(" ")).sort());
    expect(checkpoint.get(topic, partition) as number | undefined).toBe(model.get(`${topic} ${partition}`));
  }
});
