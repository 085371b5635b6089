/** RecordIterator keeps the promises of an async generator, though it is none. */
import { describe, expect, test } from "bun:test";
import { RecordIterator } from "../../../engine/database/reader/record_iterator.ts";
import type { RecordSource } from "../../../engine/database/reader/record_iterator.ts";
import type { StoredRecord } from "../../../engine/core/model/records.ts";

interface Story {
  /** Offsets of the records of each batch; "broken" stands for a batch whose second record is damaged. */
  readonly batches: readonly (readonly number[] | "broken")[];
  readonly fails?: boolean;
}

function iteratorOf({ batches, fails = false }: Story) {
  const seen = { released: 0, fetched: 0 };
  async function* fetched(): AsyncGenerator<RecordSource, void, undefined> {
    try {
      for (const batch of batches) {
        await Promise.resolve();
        seen.fetched++;
        let at = 0;
        yield { next() {
          if (batch !== "broken") return at < batch.length ? recordAt(batch[at++]!) : null;
          if (at++ === 0) return recordAt(100);
          throw new Error("damaged");
        } };
      }
      if (fails) throw new Error("the disk failed");
    } finally {
      seen.released++;
    }
  }
  return { iterator: new RecordIterator(fetched()), seen };
}

const recordAt = (offset: number) => ({ offset }) as unknown as StoredRecord;
const offsetOf = ({ value }: IteratorResult<StoredRecord, void>) => value?.offset as number | undefined;

async function drained(iterator: RecordIterator): Promise<number[]> {
  const found: number[] = [];
  for await (const { offset } of iterator) found.push(offset);
  return found;
}

describe("records from batches", () => {
  test("one after the other, past empty batches, and then the end for ever", async () => {
    const { iterator, seen } = iteratorOf({ batches: [[], [0, 1], [], [2], []] });
    expect(await drained(iterator)).toEqual([0, 1, 2]);
    expect(await iterator.next()).toEqual({ done: true, value: undefined });
    expect(seen.released).toBe(1);
  });

  test("calls that do not wait for each other are answered in their order", async () => {
    const { iterator } = iteratorOf({ batches: [[0], [1, 2], [3]] });
    const answers = await Promise.all(Array.from({ length: 6 }, () => iterator.next()));
    expect(answers.map(offsetOf)).toEqual([0, 1, 2, 3, undefined, undefined]);
  });

  test("leaving early lets the batches go", async () => {
    const { iterator, seen } = iteratorOf({ batches: [[0, 1], [2]] });
    for await (const { offset } of iterator) if ((offset as number) === 0) break;
    expect(seen).toEqual({ released: 1, fetched: 1 });
    expect((await iterator.next()).done).toBe(true);
  });

  test("a return behind a call that waits comes after its answer", async () => {
    const { iterator } = iteratorOf({ batches: [[0, 1]] });
    const [first, end, after] = await Promise.all([iterator.next(), iterator.return(), iterator.next()]);
    expect([offsetOf(first), end.done, after.done]).toEqual([0, true, true]);
  });

  test.each([
    ["damage found on the short way", { batches: ["broken"] }, [100]],
    ["a batch that cannot be had", { batches: [[0]], fails: true }, [0]],
  ] as const)("%s is thrown once, then it is over", async (_, story, before) => {
    const { iterator, seen } = iteratorOf(story);
    for (const offset of before) expect(offsetOf(await iterator.next())).toBe(offset);
    expect(await iterator.next().then(() => null, (error: Error) => error.message)).toMatch(/damaged|failed/);
    expect((await iterator.next()).done).toBe(true);
    expect(seen.released).toBe(1);
  });
});
