/**
 * Every later release opens a release's data directory intact. Each fixture in test/support/golden was written and
 * described by the release itself, through `golden.ts`.
 */
import { describe, expect, test } from "bun:test";
import { openLog } from "../../../engine/embed/index.ts";
import { until } from "../../support/broker/harness.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { ask } from "./asking.ts";
import { TIMELESS } from "./contents.ts";
import { readAll, tellAll } from "./inventory.ts";
import type { Inventory, TopicPlace } from "./inventory.ts";
import { releasesSince, unpacked, withClient } from "./unpacked.ts";

describe.each(
  releasesSince(0).flatMap((release) => [
    [release, "after a clean stop", "stopped"],
    [release, "after a kill, with a journal", "killed"],
    [release, "after a power cut, with records that only the journal has", "cut"],
  ]),
)("a directory of %s %s", (release, _how, name) => {
  const golden = unpacked<Inventory>(release, name);

  test("is served as it was: topics, offsets, configs, groups, transactions", async () => {
    expect(await withClient(golden.dir, tellAll)).toMatchObject(golden.found.told);
  });

  test("has every record", async () => {
    const topics = golden.found.told["topics"] as readonly TopicPlace[];
    expect(await readAll({ openLog }, golden.dir, topics, TIMELESS)).toEqual(golden.found.records);
  });

  test("lets the producer of an open transaction end it", async () => {
    const transactions = golden.found.told["transactions"] as readonly {
      transactionState: string;
      transactionalId: string;
    }[];
    const open = transactions.find(({ transactionState }) => transactionState === "Ongoing");
    await withClient(golden.dir, async (client) => {
      expect(await ask(client, "EndTxn", { ...open, committed: true }, 4)).toMatchObject({ errorCode: 0 });
      const end = async (isolationLevel: number): Promise<number> => {
        const topics = [{ name: "transacted", partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
        const response = await ask<{ topics: { partitions: { offset: number }[] }[] }>(client, "ListOffsets", {
          replicaId: -1,
          isolationLevel,
          topics,
          timeoutMs: 60_000,
        });
        return response.topics[0]!.partitions[0]!.offset;
      };
      await until(async () => (await end(0)) === (await end(1)), "committed readers get to the end");
    });
    const all = await readAll({ openLog }, golden.dir, [{ name: "transacted", topicId: "", partitions: 1 }], TIMELESS);
    const text = (offset: number) => all["transacted-0"]!.all.find((record) => record.startsWith(`[${offset},`));
    expect(all["transacted-0"]!.committed.map(text)).toEqual(
      expect.arrayContaining([
        expect.stringContaining("open 1"),
        expect.stringContaining("behind an open transaction"),
      ]),
    );
  });

  test("is sound to `millrace check`", async () => {
    expect(await problemsIn(golden.dir)).toBe("");
  });
});
