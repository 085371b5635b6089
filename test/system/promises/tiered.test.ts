/** A tiered topic of a release is readable in every later one. `golden_objects.ts` makes it. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { linesOf } from "../../support/objects/tiered_topic.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { withTieredTopic } from "./tiered_broker.ts";
import type { TieredInventory } from "./tiered_broker.ts";
import { unpacked } from "./unpacked.ts";

const golden = unpacked<TieredInventory>("651d1347", "tiered");

test("a tiered topic of 651d1347 has its remote records, and goes on tiering", async () => {
  const { count, localStart } = golden.found;
  await withTieredTopic(join(import.meta.dir, "../../.."), golden.dir, async (topic) => {
    expect(await topic.offset("earliest-local")).toBeGreaterThanOrEqual(localStart);
    expect(await topic.consume()).toEqual(linesOf(0, count));
    await topic.produce(linesOf(count, count));
    await topic.untilLocalFrom(count);
    expect(await topic.consume()).toEqual(linesOf(0, 2 * count));
  });
}, 600_000);

test("`millrace check` accepts its directory", async () => {
  expect(await problemsIn(join(golden.dir, "data"))).toBe("");
}, 600_000);
