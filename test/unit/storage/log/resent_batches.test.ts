/**
 * A reopened log must deduplicate every batch that may still be in flight. In a cluster, a client retries them here
 * if neither this broker, before it stopped, nor the leader that took over responded.
 */
import { expect, test } from "bun:test";
import { createLogEnvironment } from "../../../../engine/storage/segment/log_environment.ts";
import { append, codecs, makeBatch, noRandom, NOW, openLog, simulatedDisk } from "../../../support/log_harness.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const IN_FLIGHT = 5;

test("after a clean stop each of them is there once", async () => {
  const disk = simulatedDisk();
  const clock = new ManualClock(NOW);
  const open = (cleanStop: boolean) =>
    openLog({
      disk,
      clock,
      cleanStop,
      environment: createLogEnvironment({ disk, clock, random: noRandom, codecs, hasPeers: true }),
    }).log;
  const batch = (at: number) => makeBatch([`${at}`], { producerId: 7, producerEpoch: 0, baseSequence: at });
  const log = open(false);
  for (let at = 0; at <= IN_FLIGHT; at++) expect(append(log, batch(at))).toMatchObject({ ok: true });
  await log.close();
  const again = open(true);
  for (let at = 1; at <= IN_FLIGHT; at++) expect(append(again, batch(at))).toMatchObject({ ok: true, baseOffset: at });
  expect(again.producers.snapshot(true)[0]!.earlier).toHaveLength(IN_FLIGHT - 1);
  expect(append(again, batch(0))).toMatchObject({ duplicate: true, baseOffset: 0 });
  expect(again.logEndOffset as number).toBe(IN_FLIGHT + 1);
  await again.close();
});
