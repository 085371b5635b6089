import { expect, test } from "bun:test";
import type { Tier, TierFigures } from "../../../../engine/cluster/tier/tier.ts";
import { Turn } from "../../../../engine/io/async/turn.ts";
import { Allowance } from "../../../../engine/server/metrics/allowance.ts";
import { Exposition } from "../../../../engine/server/metrics/exposition.ts";
import { addTier } from "../../../../engine/server/metrics/tier_metrics.ts";
import { BusyClock } from "../../../support/busy_clock.ts";

test("the series of tiered topics are limited, and written in turns", async () => {
  const topics = new Map(
    Array.from({ length: 500 }, (_, id) => [`t${id}`, { lagBytes: 1, delayedBytes: 3, remoteBytes: 2 }]),
  );
  const figures: TierFigures = { copiedBytes: 0, downloadedBytes: 0, copyErrors: 0, readErrors: 0, cacheBytes: 0 };
  const tier = {
    figures: () => figures,
    *topicFigures() {
      yield;
      return topics;
    },
  } as unknown as Tier;
  const clock = new BusyClock();
  const exposition = new Exposition();
  const allowed = new Allowance(400);
  expect(await clock.turnsOf(() => addTier(exposition, tier, allowed, new Turn(clock)), 0.1)).toBeGreaterThan(10);
  expect(
    Buffer.concat(exposition.pieces())
      .toString()
      .match(/^millrace_remote_bytes/gm),
  ).toHaveLength(400);
  expect(allowed.leftOut).toBe(100);
});
