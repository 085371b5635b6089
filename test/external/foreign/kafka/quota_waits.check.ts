/** Compares quota throttle times with Apache Kafka's in thousands of random cases. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { Credit } from "../../../../engine/server/kafka/quotas/credit.ts";
import { WindowedRate } from "../../../../engine/server/kafka/quotas/windowed_rate.ts";
import { Chance } from "../../../support/chance.ts";
import { seedFromEnvironment } from "../../../support/programs/seeded_random.ts";
import { kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";

const ROUNDS = 500;
const STEPS = 60;
const TIMEOUT_MS = 600_000;
/** Kafka's token buckets fill according to the time since the Unix epoch. */
const BEGAN_AT_MS = 1_800_000_000_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: waits for quotas beside Kafka: ${WHY_NOT}`);

test.skipIf(WHY_NOT !== null)(
  "every wait is Kafka's",
  async () => {
    const chance = new Chance(seedFromEnvironment());
    const lines: string[] = [];
    const ours: { readonly about: string; readonly response: string }[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      const windows = { count: 1 + chance.below(12), ms: chance.one([100, 1000, 1500]) };
      const limit = chance.one([0.5, 3, 10, 1000, 1_000_000]);
      const begin = `new ${windows.count} ${windows.ms} ${limit}`;
      lines.push(begin);
      const rate = new WindowedRate(windows);
      const credit = new Credit(windows);
      let now = BEGAN_AT_MS;
      for (let step = 0; step < STEPS; step++) {
        now += chance.is(0.1) ? chance.below(3 * windows.count * windows.ms) : chance.below(windows.ms);
        const amount = Math.ceil((limit * chance.below(400)) / 100);
        rate.record(amount, now);
        credit.take(amount, limit, now);
        const asked = `${amount} ${now}`;
        lines.push(asked);
        ours.push({
          about: `${begin}, step ${step}: ${asked}`,
          response: `${rate.waitMs(limit, now)} ${credit.waitMs(limit, now)}`,
        });
      }
    }
    const { stdout } = await kafkaTool(join(import.meta.dir, "QuotaWaits.java"), [], {
      input: `${lines.join("\n")}\n`,
      timeoutMs: TIMEOUT_MS,
    });
    const theirs = stdout.trimEnd().split("\n");
    expect(theirs.length).toBe(ours.length);
    const different = ours.flatMap(({ about, response }, at) =>
      response === theirs[at] ? [] : [{ about, response, theirs: theirs[at] }],
    );
    expect(different.slice(0, 5)).toEqual([]);
  },
  TIMEOUT_MS,
);
