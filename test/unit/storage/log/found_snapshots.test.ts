import { expect, test } from "bun:test";
import { LOG_DIR, appended, makeBatch, openLog } from "../../../support/log_harness.ts";

test("a producer snapshot that a killed process left unsynced is durable before the recovery point passes it", async () => {
  const config = { flushMode: "commit" } as const;
  const first = openLog({ config });
  appended(first.log, makeBatch(["a"], { producerId: 7, producerEpoch: 0, baseSequence: 0 }));
  await first.log.flush();
  void first.log.roll();
  const path = `${LOG_DIR}/00000000000000000001.snapshot`;
  const written = first.disk.readAll(path);
  expect(written).not.toBeNull();

  const { disk, log } = openLog({ config, disk: first.disk.kill() });
  appended(log, makeBatch(["b"]));
  await log.flush();
  expect<number>(log.recoveryPoint).toBe(2);
  expect(disk.crash({}).readAll(path)).toEqual(written);
});
