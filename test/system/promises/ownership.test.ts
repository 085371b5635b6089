/** A release's ownership marks keep deciding who may write to its object store. `golden_objects.ts` makes them. */
import { describe, expect, test } from "bun:test";
import { cpSync, readdirSync, readFileSync, realpathSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { linesOf } from "../../support/objects/tiered_topic.ts";
import type { TieredTopic } from "../../support/objects/tiered_topic.ts";
import { withTieredTopic } from "./tiered_broker.ts";
import type { TieredInventory } from "./tiered_broker.ts";
import { releasesSince, unpacked } from "./unpacked.ts";

const ROOT = join(import.meta.dir, "../../..");

function markersIn(root: string): Record<string, string> {
  const dir = join(root, "remote/millrace/owners");
  return Object.fromEntries(readdirSync(dir).map((name) => [name, readFileSync(join(dir, name), "utf8")]));
}

/** Unpacking makes a copy. This stores the identity that the release would have recorded for this directory. */
function markAsOriginal(dir: string): void {
  const path = join(dir, "millrace.remote");
  const { birthtimeMs, ino } = statSync(join(dir, "meta.properties"));
  const directory = `${ino}-${Math.floor(birthtimeMs / 1000)} ${realpathSync(dir)}`;
  writeFileSync(path, JSON.stringify({ ...(JSON.parse(readFileSync(path, "utf8")) as object), directory }));
}

describe.each(releasesSince(3))("an object store that %s owns", (release) => {
  const golden = unpacked<TieredInventory>(release, "tiered");

  function copy(name: string): string {
    const root = join(golden.root, name);
    cpSync(golden.dir, root, { recursive: true });
    return root;
  }

  async function expectOwner(root: string, flags: readonly string[]): Promise<void> {
    const { count } = golden.found;
    const tierMore = async (topic: TieredTopic): Promise<void> => {
      await topic.produce(linesOf(count, count));
      await topic.untilLocalFrom(count);
      expect(await topic.consume()).toEqual(linesOf(0, 2 * count));
    };
    await withTieredTopic(ROOT, root, tierMore, flags);
    expect(Object.keys(markersIn(root))).toEqual(Object.keys(markersIn(golden.dir)));
  }

  test("stays with its owner after an upgrade in place", async () => {
    const root = copy("upgraded");
    markAsOriginal(join(root, "data"));
    await expectOwner(root, []);
  }, 600_000);

  test("is read-only for a copy of the owner, until that takes it over", async () => {
    const root = copy("copied");
    await withTieredTopic(ROOT, root, async (topic, broker) => {
      expect(await topic.consume()).toEqual(linesOf(0, golden.found.count));
      await broker.waitFor(/was restored, copied or moved/, 300_000);
    });
    expect(markersIn(root)).toEqual(markersIn(golden.dir));
    await expectOwner(root, ["--take-over"]);
  }, 600_000);
});
