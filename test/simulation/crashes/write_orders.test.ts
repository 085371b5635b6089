/** Drives one log through every order of its steps, and compares it with a model after each step and after a crash. */
import { expect, test } from "bun:test";
import { sampled, testUsuallyIf } from "../../support/runner/form.ts";
import { PRELUDES, explore } from "../../support/scripted_log/explore.ts";
import type { Setting } from "../../support/scripted_log/scripted_log.ts";

const SETTINGS = (["threads", "inline"] as const).flatMap((io) =>
  (["journal", "own"] as const).flatMap((fsync) => (["commit", "os"] as const).map((mode) => ({ io, fsync, mode }))),
);
const CASES = SETTINGS.flatMap((setting) => Object.keys(PRELUDES).map((prelude) => ({ setting, prelude })));
const DEEP_CASES = sampled(CASES);

async function exploreTo(depth: number, setting: Setting, prelude: string): Promise<void> {
  let count = 0;
  await explore(setting, PRELUDES[prelude]!, depth, () => count++);
  expect(count).toBeGreaterThan(5 ** depth);
}

for (const each of CASES) {
  const { prelude, setting } = each;
  const title = `a log that is ${prelude} (${setting.io}, ${setting.fsync} fsync, flush.mode=${setting.mode})`;
  const depth = DEEP_CASES.includes(each) ? 3 : 2;
  test(`every ${depth} steps of ${title}`, () => exploreTo(depth, setting, prelude));
  testUsuallyIf(false)(`every 4 steps of ${title}`, () => exploreTo(4, setting, prelude));
}
