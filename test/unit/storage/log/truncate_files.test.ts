import { expect, test } from "bun:test";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { endAfterTruncation } from "../../../../engine/storage/log/truncate_files.ts";
import { HeaderScanner } from "../../../../engine/storage/segment/header_scanner.ts";
import { LOG_DIR, appended, makeBatch, openLog } from "../../../support/log_harness.ts";

test("an index entry with a negative position does not stop a truncation", async () => {
  const { clock, disk, log } = openLog({ config: { flushMode: "os" } });
  for (const value of ["a", "b", "c"]) appended(log, makeBatch([value]));
  clock.endTick();
  await log.roll();
  disk.replaceFile(`${LOG_DIR}/${"0".repeat(20)}.index`, Uint8Array.of(0, 0, 0, 1, 0xdb, 0xdb, 0xdb, 0xdb));
  expect(endAfterTruncation(disk, new HeaderScanner(), LOG_DIR, 2 as Offset)).toBe(2 as Offset);
});
