/** Random writes, erasures, purges and kills, against an array. */
import { afterAll, expect, test } from "bun:test";
import { checkDatabase, openDatabase } from "../../../../engine/embed/index.ts";
import type { TopicRecord } from "../../../../engine/embed/index.ts";
import { SeededRandom } from "../../../support/programs/seeded_random.ts";
import { filesWith } from "../../../support/connection/holders.ts";
import { copyOf, newFolder, range, removeFolders } from "../database/helpers.ts";

afterAll(removeFolders);

const FIRST_SEED = Number(process.env["MILLRACE_SEED"] ?? 1);
const SEEDS = range(FIRST_SEED, FIRST_SEED + Number(process.env["MILLRACE_ROUNDS"] ?? 3));
const brief = ({ key, offset, value }: Pick<TopicRecord<unknown>, "key" | "offset" | "value">) =>
  `${offset} ${key} ${(value as string).trimEnd()}`;

test.each(SEEDS)("seed %d", async (seed) => {
  const random = new SeededRandom(seed);
  const below = (count: number) => random.between(0, count - 1);
  const config = { "segment.bytes": 1 << 20, "compression.type": ["producer", "producer", "lz4"][seed % 3]! };
  const keyOf = () => `<team${below(8)}/user${below(40)}>`;
  let dir = newFolder();
  let db = await openDatabase(dir);
  let topic = await db.topic<string>("t", { config });
  let model: { key: string; offset: number; value: string }[] = [];
  let serial = 0;
  let purging = Promise.resolve<unknown>(null);
  const erased: string[] = [];
  const drop = (isErased: (record: (typeof model)[number]) => boolean) => {
    erased.push(...model.filter(isErased).map(({ value }) => value.trimEnd()));
    model = model.filter((record) => !isErased(record));
  };
  const append = async (count: number, isAtomic: boolean) => {
    const records = range(0, count).map(() => ({
      key: keyOf(),
      value: `[${Bun.hash(`${serial++}`).toString(36)}]`.padEnd(below(600)),
    }));
    const addresses = isAtomic
      ? await db
          .atomic()
          .append(topic, records)
          .append(await db.topic("u"), { value: 1 })
          .commit()
      : await Promise.all(records.map((record) => topic.append(record)));
    model.push(...records.map((record, at) => ({ ...record, offset: addresses[at]!.offset })));
  };
  const steps = [
    () => append(1 + below(2_000), true),
    () => append(1 + below(1_000), false),
    async (key = keyOf()) => topic.erase(key).then(() => drop((each) => each.key === key)),
    async (prefix = keyOf().slice(0, 12)) =>
      topic.erase({ prefix }).then(() => drop(({ key }) => key.startsWith(prefix))),
    async (key = keyOf(), before = below(topic.endOffset() + 1)) =>
      topic.erase(key, { before }).then(() => drop((each) => each.key === key && each.offset < before)),
    // It runs beside the next steps.
    async () => void (purging = purging.then(() => topic.purge())),
    async () => {
      const before = topic.startOffset() + below(Math.min(300, topic.endOffset() - topic.startOffset()) + 1);
      await topic.deleteBefore(before);
      model = model.filter(({ offset }) => offset >= before);
    },
    async () => {
      await purging;
      const next = below(2) === 0 ? copyOf(dir) : dir;
      await db.close();
      db = await openDatabase((dir = next));
      topic = await db.topic<string>("t");
    },
    async () => void (below(3) === 0 && (await topic.dropIndex())),
  ];
  for (const step of range(0, 60)) {
    await steps[below(steps.length)]!();
    const key = keyOf();
    const ofKey = model.filter((each) => each.key === key).map(brief);
    expect(await Array.fromAsync(topic.read({ key }), brief)).toEqual(ofKey);
    expect(await topic.get(key).then((record) => record && brief(record))).toBe(ofKey.at(-1) ?? null);
    if (step % 5 === 0) expect(await Array.fromAsync(topic.read(), brief)).toEqual(model.map(brief));
  }
  await purging;
  expect((await topic.purge()).left).toEqual([]);
  expect(await Array.fromAsync(topic.keys())).toEqual([...new Set(model.map(({ key }) => key))].sort());
  for (const value of erased.filter((_, at) => at % 50 === 0)) expect(filesWith(dir, value)).toEqual([]);
  await db.close();
  expect(await checkDatabase(dir)).toEqual([]);
});
