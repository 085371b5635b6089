/** A recovered topic gets the retention in its note, so a wrong digit there would delete records. */
import { expect, test } from "bun:test";
import { StoreNotes } from "../../../../engine/cluster/tier/ownership/store_notes.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";

const NOTE = {
  name: "t",
  storeId: null,
  partitions: 1,
  replicationFactor: 1,
  recoveries: 0,
  configs: { "retention.bytes": "9000" },
  retention: { "retention.ms": "604800000" },
};

async function readAfter(from: string, to: string) {
  let text = "";
  const notes = new StoreNotes(
    {
      put: async (_, bytes) => void (text = Buffer.from(bytes).toString()),
      get: async () => Buffer.from(text.replace(from, to)),
      list: () => Promise.resolve([]),
      remove: () => Promise.resolve(),
    },
    "",
  );
  await notes.topic(ZERO_UUID).write(NOTE);
  return notes.topic(ZERO_UUID).read();
}

test.each([
  ["604800000", "204800000"],
  ["9000", "1000"],
])("a note in which %s has become %s is refused", async (from, to) => {
  await expect(readAfter(from, to)).rejects.toThrow("is damaged");
});

test("a note that an earlier release has updated is read", async () => {
  expect(await readAfter('"recoveries":0', '"recoveries":1')).toEqual({ ...NOTE, recoveries: 1 });
});
