/** A batch with more keys than the dedupe buffer holds is compacted in several passes, as in Apache Kafka. */
import { expect, test } from "bun:test";
import { INT64_MAX } from "../../../../engine/core/base/int64.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import { clean, rangeOf, readSeen } from "../../../support/clean_harness.ts";
import { NOW, appended, makeBatch, openLog } from "../../../support/log_harness.ts";

const utf8 = new TextEncoder();
const KEYS = 50;
const RECORDS = 200;

test.each(["none", "lz4"] as const)("with codec %s it is compacted part by part", async (codec) => {
  const config = { cleanupPolicy: ["compact"], flushMode: "os", messageTimestampAfterMaxMs: INT64_MAX } as const;
  const { clock, environment, log } = openLog({ config });
  const records = Array.from({ length: RECORDS }, (_, index) => ({
    key: utf8.encode(`k${index % KEYS}`),
    value: utf8.encode(`v${index}`),
    timestamp: NOW,
  }));
  appended(log, makeBatch(records, { codec: Codec[codec] }));
  await log.roll();
  clock.endTick();
  await log.flush();

  let cleanedUpTo = 0;
  let passes = 0;
  while (rangeOf(log, cleanedUpTo, clock.wallMs()).dirtyBytes > 0) {
    const { endOffset } = await clean(log, environment, { cleanedUpTo, settings: { dedupeBufferBytes: 24 * 11 } });
    expect(endOffset).toBeGreaterThan(cleanedUpTo);
    cleanedUpTo = endOffset;
    passes++;
  }

  expect(passes).toBeGreaterThan(KEYS / 11);
  expect(readSeen(log).map(({ key, offset, value }) => [key, offset, value])).toEqual(
    Array.from({ length: KEYS }, (_, index) => {
      const last = RECORDS - KEYS + index;
      return [`k${index}`, last, `v${last}`];
    }),
  );
});
