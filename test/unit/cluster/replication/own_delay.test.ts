import { expect, test } from "bun:test";
import { OwnDelay } from "../../../../engine/cluster/replication/sick_peers/own_delay.ts";

test("a suspension of a year is reported as a bounded delay, and is soon forgotten", () => {
  const delay = new OwnDelay([], 250);
  const resumedMs = 365 * 86_400_000;
  delay.sample(0);
  delay.sample(resumedMs);
  expect(delay.ms).toBeWithin(1_000, 60_001);
  for (let ms = 250; ms <= 10_000; ms += 250) delay.sample(resumedMs + ms);
  expect(delay.ms).toBeLessThan(100);
});
