/** Contract tests that every ObjectStore must pass. */
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { bytesSource } from "../../../engine/io/object_store.ts";
import type { ByteSource, ObjectStore } from "../../../engine/io/object_store.ts";

export const failureOf = (call: Promise<unknown>) =>
  call.then(
    () => null,
    (error: Error) => error,
  );

export function objectContract(open: () => ObjectStore): void {
  const listed = async (store: ObjectStore, folder: string) =>
    (await Array.fromAsync(store.list(folder))).map(({ key, sizeBytes }) => `${key} ${sizeBytes}`).sort();

  test.each([0, 1, 70_000, 17 * 1024 * 1024])(
    "keeps an object of %d bytes, and gives any range of it",
    async (size) => {
      const store = open();
      const bytes = randomBytes(size);
      const key = `sizes/${size}`;
      await store.put(key, bytesSource(bytes));
      expect(bytes.equals(await store.get(key))).toBe(true);
      const position = size >> 1;
      if (size > 0)
        expect(bytes.subarray(position).equals(await store.get(key, { position, length: size - position }))).toBe(true);
      expect(await failureOf(store.get(key, { position, length: size + 1 }))).toMatchObject({ isMissing: false });
    },
    120_000,
  );

  test("hands a source only arrays that are sent, to overwrite", async () => {
    const store = open();
    const bytes = randomBytes(41 * 1024 * 1024);
    const read: ByteSource["read"] = async ({ length, position }, spare = new Uint8Array(length)) =>
      spare.subarray(0, bytes.copy(spare, 0, position, position + length));
    await store.put("reused", { sizeBytes: bytes.length, read });
    expect(bytes.equals(await store.get("reused"))).toBe(true);
  }, 120_000);

  test("lists and removes keys with any characters", async () => {
    const store = open();
    const keys = ["names/a b+c&d<e>.log", "names/deep/ü%2F=-_(1)", "names-beside/x"];
    for (const key of keys) await store.put(key, bytesSource(Buffer.from("four")));
    expect(await listed(store, "names/")).toEqual([`${keys[0]} 4`, `${keys[1]} 4`]);
    for (const key of [keys[0]!, keys[0]!, keys[1]!]) await store.remove(key);
    expect(await listed(store, "names/")).toEqual([]);
    expect(await failureOf(store.get(keys[0]!))).toMatchObject({ isMissing: true });
  }, 120_000);

  test("leaves no object of a source that fails", async () => {
    const store = open();
    const broken = new Error("the source is gone");
    const read: ByteSource["read"] = ({ length, position }) =>
      position > 0 ? Promise.reject(broken) : Promise.resolve(new Uint8Array(length));
    expect(await failureOf(store.put("failed/x", { sizeBytes: 20 * 1024 * 1024, read }))).toBe(broken);
    await store.removeUnfinished("failed/x");
    expect(await listed(store, "failed/")).toEqual([]);
  }, 120_000);

  test("refuses calls once it is closed", async () => {
    const store = open();
    store.close();
    expect(await failureOf(store.get("sizes/1"))).toMatchObject({ isMissing: false });
  });
}
