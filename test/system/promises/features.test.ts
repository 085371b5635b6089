/** A release's node at the feature levels of Kafka 4.4. `golden_features.ts` makes it. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { eventually } from "../../support/node/nodes.ts";
import { NODE, WITH_ACLS, Worker } from "./feature_contents.ts";
import type { FeatureInventory } from "./feature_contents.ts";
import { CURRENT, FixedService } from "./fixed_service.ts";
import { releasesSince, unpacked } from "./unpacked.ts";

const TIMEOUT_MS = 600_000;

function letterFor(offset: number): [string, Record<string, string>] {
  const headers = {
    "__dlq.errors.topic": "jobs",
    "__dlq.errors.partition": "0",
    "__dlq.errors.offset": String(offset),
    "__dlq.errors.group": "workers",
    "__dlq.errors.delivery.count": "1",
    "__dlq.errors.message": "Offset rejected by client.",
  };
  return [`job ${offset}`, headers];
}

describe.each(releasesSince(5))("a node of %s at the feature levels of Kafka 4.4", (release) => {
  let node: FixedService;
  // Registered first, so that the node stops before its directory is deleted.
  afterAll(() => node.stop(), TIMEOUT_MS);
  const golden = unpacked<FeatureInventory>(release, "features");
  beforeAll(async () => {
    node = await FixedService.start(CURRENT, golden.dir, NODE, WITH_ACLS);
  }, TIMEOUT_MS);

  test(
    "keeps its levels, and enforces its CIDR ACLs",
    async () => {
      expect(await node.says("features describe")).toMatch(/metadata.version +33 [^]*share.version +2 /);
      const acls = await node.says("acls --list");
      for (const range of ["127.0.0.0/8", "10.0.0.0/8"]) expect(acls).toContain(range);
      const topics = (await node.says("topics --list")).split("\n");
      expect([topics.includes("near"), topics.includes("far")]).toEqual([true, false]);
    },
    TIMEOUT_MS,
  );

  test(
    "writes the dead letters that waited, and delivers only the released record again",
    async () => {
      const client = await node.connect();
      try {
        expect(await new Worker(client, golden.found.topicId, "AAAAAAAAAAAAAAAAAAAAAg").acquire()).toEqual([4]);
        expect(await node.records("dlq.jobs")).toEqual([]);
        await node.says(
          "configs --alter --entity-type topics --entity-name dlq.jobs --add-config min.insync.replicas=1",
        );
        const letters = await eventually(
          () => node.records("dlq.jobs"),
          ({ length }) => length >= 2,
        );
        expect(letters.map(({ headers, value }) => [value, Object.fromEntries(headers)])).toEqual(
          [1, 3].map(letterFor),
        );
      } finally {
        client.close();
      }
    },
    TIMEOUT_MS,
  );
});
