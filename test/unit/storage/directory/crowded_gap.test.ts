/** `recover --accept-loss` where more transactions may have ended in a gap than it has offsets for markers. */
import { expect, test } from "bun:test";
import { TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import { checkErrors } from "../../../support/check_errors.ts";
import { readSeen } from "../../../support/clean_harness.ts";
import { DATA } from "../../../support/directory_harness.ts";
import { LivedDirectory } from "../../../support/lived_directory.ts";
import { appended, makeBatch, marker } from "../../../support/log_harness.ts";

const data = (value: string, producerId: number, baseSequence: number, producerEpoch = 0) =>
  makeBatch([value], { producerId, producerEpoch, baseSequence, attributes: TRANSACTIONAL_BIT });

test.each(["before", "after"])("aborted records stay hidden if their producer commits %s the repair", async (when) => {
  const world = await new LivedDirectory("files").start();
  const write = async (...batches: ReturnType<typeof data>[]) => {
    for (const batch of batches) {
      await world.log.roll();
      await appended(world.log, batch, "coordinator").settled;
    }
  };
  const commit = () => write(data("committed", 8, 0, 1), marker(8, 1, false));
  await write(data("other", 7, 0), data("aborted", 8, 0), data("aborted too", 8, 1));
  await write(marker(8, 0, true), marker(7, 0, true));
  if (when === "before") await commit();
  await world.stop();
  const stem = world.segments[3]!.slice(0, -3);
  for (const kind of ["log", "index", "timeindex", "txnindex"]) world.disk.remove(stem + kind);

  const { salvaged } = world.recover(true)[0]!;
  expect(checkErrors([DATA], world.disk)).toEqual([]);
  await world.start();
  if (when === "after") await commit();
  expect(readSeen(world.log, "committed").map(({ value }) => value)).toEqual(["committed"]);
  expect(salvaged).toMatchObject({
    lost: [{ firstOffset: 2, lastOffset: 3 }],
    abortedTransactions: [1],
    undecidedTransactions: [],
  });
});
