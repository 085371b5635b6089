import { expect, test } from "bun:test";
import { summaryOf } from "../../../../engine/tools/client/cluster_summary.ts";
import { sorted } from "../../../../engine/tools/ui/listing.ts";
import { BusyClock } from "../../../support/busy_clock.ts";

test("a long list is sorted in turns, and rows with the same figure stay in order", async () => {
  const clock = new BusyClock();
  const rows = Array.from({ length: 5_000 }, (_, id) => id);
  const query = { filter: "", sort: "partitions", descending: true, skip: 0 } as const;
  const turns = await clock.turnsOf(async () => {
    expect(await sorted(clock, rows, query, (row) => row % 7)).toEqual(rows.toSorted((a, b) => (b % 7) - (a % 7)));
  }, 0.1);
  expect(turns).toBeGreaterThan(10);
});

test("the summary of a cluster reads each partition once, whatever the number of brokers", () => {
  let reads = 0;
  const partition = {
    topic: "t",
    partition: 0,
    leader: 1,
    isr: [1],
    minInSync: 1,
    get replicas(): number[] {
      reads++;
      return [1, 2];
    },
  };
  const brokers = Array.from({ length: 50 }, (_, id) => ({ id, address: null, isInService: true }));
  const { nodes } = summaryOf({ clusterId: "c", brokers, partitions: [partition], quorum: null });
  expect(nodes.slice(1, 3)).toMatchObject([
    { leads: 1, replicas: 1, inSync: 1 },
    { leads: 0, replicas: 1, inSync: 0 },
  ]);
  expect(reads).toBe(1);
});
