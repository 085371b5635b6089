/** No checksum covers the base offset of a batch. */
import { expect, test } from "bun:test";
import * as fs from "node:fs";
import { join } from "node:path";
import { openLog } from "../../../engine/embed/index.ts";
import { scratchDirectory } from "../../../engine/io/system/disk_scratch.ts";

const BATCHES = 8;

/** Each record's value is its offset plus 10. The bytes are flipped while the log is open, so no recovery sees them. */
test.each([1, 200, 1 << 20])("a flipped offset never yields a wrong record, in reads of %d bytes", async (maxBytes) => {
  using scratch = scratchDirectory();
  const options = { topic: "t", flush: "os", config: { "index.interval.bytes": "150" } } as const;
  const original = join(scratch.path, "original");
  {
    await using log = await openLog({ ...options, dir: original });
    for (let at = 0; at < BATCHES; at++) await log.append([0, 1, 2].map((one) => ({ value: `${10 + 3 * at + one}` })));
  }
  const outcomes = new Set<string>();
  for (let batch = 0; batch < BATCHES; batch++) {
    for (let bit = 0; bit < 5; bit++) {
      const dir = join(scratch.path, `${batch}-${bit}`);
      fs.cpSync(original, dir, { recursive: true });
      await using log = await openLog({ dir, topic: "t", readOnly: true });
      await Array.fromAsync(log.read());
      const path = join(dir, "t-0", "00000000000000000000.log");
      const bytes = fs.readFileSync(path);
      bytes[batch * (12 + bytes.readInt32BE(8)) + 7]! ^= 1 << bit;
      fs.writeFileSync(path, bytes, { flag: "r+" });
      for (let from = 0; from < 3 * BATCHES; from++) {
        const outcome = await outcomeOf(log.read({ from, maxBytes }), from);
        const isFine = outcome === "damaged" || (outcome === "complete" && from >= 3 * (batch + 1));
        outcomes.add(isFine ? outcome : `batch ${batch}, bit ${bit}, from ${from}: ${outcome}`);
      }
    }
  }
  expect([...outcomes].sort()).toEqual(["complete", "damaged"]);
});

async function outcomeOf(records: AsyncIterable<{ offset: number; value: Uint8Array | null }>, from: number) {
  let next = from;
  try {
    for await (const { offset, value } of records) {
      if (offset !== next++ || Buffer.from(value!).toString() !== `${10 + offset}`) return "a wrong record";
    }
  } catch (error) {
    // A change of the last batch looks like a log that was replaced.
    return /damaged|was deleted/.test(String(error)) ? "damaged" : String(error);
  }
  return next === 3 * BATCHES ? "complete" : "an early end";
}
