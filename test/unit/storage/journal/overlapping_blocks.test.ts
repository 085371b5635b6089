/** Whether a missing block is a torn write or damage, when the blocks behind it began before it had landed. */
import { expect, test } from "bun:test";
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import { scans } from "../../../../engine/io/scans.ts";
import {
  BLOCK_HEADER_BYTES,
  PAGE_BYTES,
  encodePlace,
  sealBlock,
  writeEntryHead,
  writeOverlap,
} from "../../../../engine/storage/journal/journal_format.ts";
import { JournalReader } from "../../../../engine/storage/journal/journal_reader.ts";
import { topicIdOf } from "../../../support/directory_harness.ts";
import { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";

const USE = { generation: 1, key: topicIdOf("key") as Uuid };
const PLACE = encodePlace({ topicId: topicIdOf("t"), path: "t-0/00000000000000000000.log" });

/** For each block, how many were durable when it began; null if it is missing. */
function read(blocks: readonly (number | null)[]) {
  const bytes = new Uint8Array(blocks.length * PAGE_BYTES);
  blocks.forEach((durable, index) => {
    if (durable === null) return;
    const block = bytes.subarray(index * PAGE_BYTES);
    const at = durable < index ? writeOverlap(block, durable * PAGE_BYTES) : BLOCK_HEADER_BYTES;
    sealBlock(block, writeEntryHead(block, at, PLACE, index, 0), USE, scans().crc32c);
  });
  const disk = new SimulatedDisk();
  disk.install("/0", bytes);
  const reader = new JournalReader(disk, "/0");
  const replayed = Array.from(reader.entries(), ({ position }) => position);
  return { replayed, end: reader.damage === null ? (reader.isTorn ? "torn" : "whole") : "damaged" };
}

test.each([
  [[0, 0, 1, 1], [0, 1, 2, 3], "whole"],
  [[0, null, 1], [0], "torn"],
  [[0, null, 1, null, 1], [0], "torn"],
  [[0, null, 2], [0, 2], "damaged"],
  [[0, null, 1, 2], [0, 2, 3], "damaged"],
  [[0, null, 1, null, 2], [0, 2], "damaged"],
  [[0, null, null, 2], [0], "damaged"],
])("of the blocks %j, replay takes %j, and the file is %s", (blocks, replayed, end) => {
  expect(read(blocks)).toEqual({ replayed, end });
});
