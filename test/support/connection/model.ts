/** Concurrent transfers, appends, deletions and a projection, compared with what their results imply. */
import { expect } from "bun:test";
import { ConflictError } from "../../../engine/embed/index.ts";
import type { Connection } from "../../../engine/embed/index.ts";
import type { Chance } from "../chance.ts";

const ACCOUNTS = ["a", "b", "c", "d", "e", "f", "g", "h"];
const WORKERS = 3;
const STEPS = 12;

async function topicsOf(db: Connection, name: string) {
  const accounts = await db.topic<number>(`${name}-accounts`, { partitions: 3 });
  const notes = await db.topic<number | null>(`${name}-notes`, { partitions: 2 });
  return {
    db,
    accounts,
    notes,
    audit: await db.topic<number>(`${name}-audit`),
    sums: await db.topic<number>(`${name}-sums`),
  };
}

type Topics = Awaited<ReturnType<typeof topicsOf>>;

function unlessConflict(work: Promise<unknown>): Promise<boolean> {
  return work.then(
    () => true,
    (error: unknown) => (error instanceof ConflictError ? false : Promise.reject(error)),
  );
}

/** Adds up the audit trail, exactly once, however many run at the same time. */
async function project({ audit, db, sums }: Topics): Promise<boolean> {
  const position = await audit.position(audit.name);
  const records = await Array.fromAsync(audit.read({ from: position }));
  const value = records.reduce((sum, record) => sum + record.value, (await sums.get("sum"))?.value ?? 0);
  return (
    records.length === 0 ||
    unlessConflict(db.atomic().append(sums, { key: "sum", value }).save(position, records).commit())
  );
}

export async function runModel(connections: readonly Connection[], name: string, chance: Chance): Promise<void> {
  const all = await Array.fromAsync(connections, (db) => topicsOf(db, name));
  const balances = new Map(ACCOUNTS.map((key) => [key, 0]));
  const notes = new Map<string, number | null>();
  const amounts = [] as number[];
  const transfer = async ({ accounts, audit, db }: Topics): Promise<void> => {
    const from = chance.one(ACCOUNTS);
    const to = chance.one(ACCOUNTS.filter((key) => key !== from));
    const amount = 1 + chance.below(100);
    const write = db.atomic().append(audit, { value: amount });
    for (const [key, change] of [
      [from, -amount],
      [to, amount],
    ] as const) {
      const last = await accounts.get(key);
      write.append(accounts, { key, value: (last?.value ?? 0) + change }, { ifLastOffset: last?.offset ?? null });
    }
    if (!(await unlessConflict(write.commit()))) return;
    balances.set(from, balances.get(from)! - amount).set(to, balances.get(to)! + amount);
    amounts.push(amount);
  };
  /** Each worker has keys of its own, and every connection must see its last write at once. */
  const note = async (own: Topics, worker: string): Promise<void> => {
    const records = Array.from({ length: chance.one([1, 1, 4]) }, () => ({
      key: `${worker}/${chance.below(4)}`,
      value: chance.is(0.25) ? null : chance.below(1_000),
    }));
    await own.notes.append(records);
    for (const { key, value } of records) notes.set(key, value);
    const { key } = chance.one(records);
    const reader = chance.one(all);
    expect((await reader.notes.get(key))?.value ?? null).toBe(notes.get(key)!);
    expect((await Array.fromAsync(reader.notes.read({ key }))).at(-1)?.value).toBe(notes.get(key)!);
  };
  const work = async (own: Topics, worker: string): Promise<void> => {
    for (let step = 0; step < STEPS; step++) await chance.one([transfer, transfer, note, note, project])(own, worker);
  };
  await Promise.all(
    all.flatMap((own, at) => Array.from({ length: WORKERS }, (_, worker) => work(own, `${at}-${worker}`))),
  );
  expect([amounts.length > 0, await project(all[0]!)]).toEqual([true, true]);
  const entriesOf = async (topic: Topics["notes"]) =>
    new Map(await Array.fromAsync(topic.entries(), ({ key, value }) => [key, value] as const));
  for (const topics of all) {
    const stored = await entriesOf(topics.accounts);
    expect(new Map(ACCOUNTS.map((key) => [key, stored.get(key) ?? 0]))).toEqual(balances);
    expect<unknown>(await entriesOf(topics.notes)).toEqual(new Map([...notes].filter(([, value]) => value !== null)));
    expect((await Array.fromAsync(topics.audit.read(), ({ value }) => value)).sort((a, b) => a - b)).toEqual(
      amounts.sort((a, b) => a - b),
    );
    expect((await topics.sums.get("sum"))?.value).toBe(amounts.reduce((sum, amount) => sum + amount));
  }
}
