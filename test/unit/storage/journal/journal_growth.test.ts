/** How far the files of a journal grow before they are used again. */
import { expect, test } from "bun:test";
import { JOURNAL_DIRECTORY } from "../../../../engine/storage/log/directory_names.ts";
import { DATA, formattedDisk, openDirectory } from "../../../support/directory_harness.ts";
import { EAGER_JOURNAL, appended, batchOfSize } from "../../../support/log_harness.ts";
import { VOLUMES } from "../../../support/simulated/volumes.ts";

const MIB = 2 ** 20;

test.each([
  ["one log on a distant volume", "distant", ["a"], 8],
  ["two of them", "distant", ["a", "b"], 16],
  ["one log on a near volume", "near", ["a"], 20],
] as const)("the first file takes this much of 20 MiB from %s", async (_, kind, topics, mib) => {
  const journal = {
    ...EAGER_JOURNAL,
    entryBytesMax: MIB,
    fileBytes: 64 * MIB,
    fileBytesMax: 64 * MIB,
    volume: { estimate: VOLUMES[kind] },
  };
  const disk = formattedDisk();
  const { clock, log } = openDirectory({ disk, journal });
  const logs = topics.map((topic) => log(topic, 0, { flushMode: "commit", segmentBytes: 64 * MIB }));
  for (let count = 0; count < 160; count++) {
    const { settled } = appended(logs[count % logs.length]!, batchOfSize(127_000));
    clock.endTick();
    await settled;
  }
  expect(Math.round(disk.fileSize(`${DATA}/${JOURNAL_DIRECTORY}/0`) / MIB)).toBe(mib);
});
