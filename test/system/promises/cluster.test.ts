/** Every later release opens a release's cluster directories and backups intact. `golden_cluster.ts` creates them. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { openLog } from "../../../engine/embed/index.ts";
import { printed } from "../../support/cli/harness.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { TIMELESS } from "./contents.ts";
import { GrownCluster } from "./grown_cluster.ts";
import { readAll, tellAll } from "./inventory.ts";
import type { Inventory, TopicPlace } from "./inventory.ts";
import { RELEASES, unpacked, withClient } from "./unpacked.ts";

const TIMEOUT_MS = 300_000;
/** The first release had neither clusters nor backups. */
const LATER_RELEASES = RELEASES.slice(1);

describe.each(LATER_RELEASES)("a cluster that grew from one node under %s, of which one was killed", (release) => {
  const golden = unpacked<Record<string, unknown>>(release, "grown");

  test(
    "starts by its old commands, has everything, and takes more with one node away",
    async () => {
      const cluster = new GrownCluster(join(import.meta.dir, "../../.."), golden.dir, TIMELESS);
      try {
        await Promise.all([0, 1, 2].map((index) => cluster.start(index)));
        await cluster.untilReplicated();
        expect(await cluster.tell()).toEqual(golden.found);
        await cluster.stop(1);
        // The release committed an offset only for the partition that held records.
        await cluster.says("produce --topic later --partition 1", "four\n");
        expect(await cluster.says("consume --topic later --group later --max-messages 1")).toBe("four\n");
        await cluster.stop(2);
      } finally {
        await cluster.killAll();
      }
      for (const index of [1, 2]) expect(await problemsIn(cluster.dirOf(index))).toBe("");
    },
    TIMEOUT_MS,
  );
});

describe.each(LATER_RELEASES)("backups of %s", (release) => {
  const golden = unpacked<Record<string, Inventory>>(release, "backups");

  async function expectRestored(number: string, expected: Inventory): Promise<void> {
    const dir = join(golden.root, `restored-${number}`);
    await printed(["restore", golden.dir, dir, "--backup", number]);
    const topics = expected.told["topics"] as readonly TopicPlace[];
    // A restore aborts open transactions and records the time, so batches and transactions differ.
    const { batches: _, transactions: __, ...told } = expected.told;
    expect(await withClient(dir, tellAll)).toMatchObject(told);
    expect(await readAll({ openLog }, dir, topics, TIMELESS)).toEqual(expected.records);
  }

  test.each(["1", "2"])(
    "number %s restores to what the release restored",
    (number) => expectRestored(number, golden.found[number]!),
    TIMEOUT_MS,
  );

  test(
    "verify, and take a further backup beside them",
    async () => {
      await printed(["backup", join(golden.root, "restored-2"), golden.dir]);
      expect((await printed(["backup", "--verify", "--json", golden.dir])).trim().split("\n")).toHaveLength(3);
    },
    TIMEOUT_MS,
  );
});
