/** Every later release opens a release's cluster directories and backups intact. `golden_cluster.ts` creates them. */
import { describe, expect, test } from "bun:test";
import { cpSync, readdirSync, readFileSync, rmSync, truncateSync } from "node:fs";
import { basename, join } from "node:path";
import { openLog } from "../../../engine/embed/index.ts";
import { printed } from "../../support/cli/harness.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { TIMELESS } from "./contents.ts";
import { GrownCluster } from "./grown_cluster.ts";
import { readAll, tellAll } from "./inventory.ts";
import type { Inventory, TopicPlace } from "./inventory.ts";
import { releasesSince, unpacked, withClient } from "./unpacked.ts";

const TIMEOUT_MS = 300_000;
/** The first release had neither clusters nor backups. */
const LATER_RELEASES = releasesSince(1);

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

describe.each(releasesSince(4))("the history marks in a cluster of %s", (release) => {
  const golden = unpacked(release, "grown");
  const outsider = unpacked(release, "killed");
  const METADATA = "__cluster_metadata-0";

  /** Starts the killed node without its peers, so that its own files are all the evidence it has. */
  async function expectAtStart(name: string, change: (folder: string) => void, line: RegExp): Promise<void> {
    const cluster = new GrownCluster(join(import.meta.dir, "../../.."), join(golden.root, name), TIMELESS);
    cpSync(join(golden.dir, "node-3"), cluster.dirOf(2), { recursive: true });
    change(join(cluster.dirOf(2), METADATA));
    try {
      await cluster.launch(2).waitFor(line, TIMEOUT_MS);
    } finally {
      await cluster.killAll();
    }
  }

  test("name the first batch on every node, also on those that joined from a snapshot", () => {
    const read = (node: number, file: string) => readFileSync(join(golden.dir, `node-${node}`, METADATA, file));
    const firstCrc = read(1, "00000000000000000000.log").subarray(17, 21);
    expect([1, 2, 3].filter((node) => read(node, "quorum-history").includes(firstCrc))).toEqual([1, 2, 3]);
  });

  test(
    "reveal that a killed node has lost committed metadata",
    async () => {
      const committed = readFileSync(join(golden.dir, "node-3", METADATA, "committed-offset")).readBigInt64BE();
      const emptyLog = (folder: string): void => {
        for (const name of readdirSync(folder)) if (name.endsWith(".log")) truncateSync(join(folder, name));
      };
      await expectAtStart(
        "cut",
        emptyLog,
        new RegExp(`copies them before it votes.* to ${committed - 1n} are missing`),
      );
    },
    TIMEOUT_MS,
  );

  test(
    "reveal a log that is from another cluster",
    async () => {
      const swapLog = (folder: string): void => {
        for (const name of readdirSync(folder)) if (/^\d/.test(name)) rmSync(join(folder, name));
        const filter = (path: string): boolean => !basename(path).startsWith("quorum-");
        cpSync(join(outsider.dir, METADATA), folder, { recursive: true, filter });
      };
      await expectAtStart("mixed", swapLog, /its files are from different clusters/);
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
