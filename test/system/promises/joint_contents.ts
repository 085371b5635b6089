/** Writes and reads the golden database "joint", which was killed after its joint commits. */
import type { Database } from "../../../engine/embed/index.ts";

export const TRANSFERS = 5;
/** Enough for a close to save each partition's key index, in runs of several blocks. */
const ACCOUNTS = 2_400;
/** The last two sort differently as UTF-8 and as UTF-16. */
const ODD_KEYS: readonly string[] = ["édith", "\uFF21", "\u{1F600}"];

export interface Ledger {
  /** Each key in the index's order, with its latest value. */
  readonly accounts: readonly (readonly [string, unknown])[];
  readonly history: readonly unknown[];
  readonly audit: readonly unknown[];
  readonly position: readonly number[];
}

export interface JointInventory {
  /** The size of each segment before the first joint commit, by path. */
  readonly closedBytes: Readonly<Record<string, number>>;
  readonly beforeLast: Ledger;
  readonly afterLast: Ledger;
}

export async function fillLedger(database: Database): Promise<void> {
  const accounts = await database.topic("accounts", { partitions: 2 });
  const audit = await database.topic("audit");
  const keys = [...ODD_KEYS, ...Array.from({ length: ACCOUNTS }, (_, number) => `account-${number}`)];
  await accounts.append(keys.map((key) => ({ key, value: 0 })));
  await accounts.append({ key: "account-99", value: null });
  await accounts.append({ key: "édith", value: "updated" });
  await (await audit.position("reader")).save(await audit.append({ value: "opened" }));
  await Array.fromAsync(accounts.keys());
}

/** One joint commit: it adds, changes and deletes keys, appends to a second topic, and moves a position. */
export async function transfer(database: Database, number: number): Promise<void> {
  const accounts = await database.topic("accounts");
  const audit = await database.topic("audit");
  const keys = [...ODD_KEYS, `account-${number}-new`, "account-100", "account-101"];
  const changes = keys.map((key) => ({ key, value: `transfer ${number}` }));
  await database
    .atomic()
    .append(accounts, [...changes, { key: `account-${number}`, value: null }])
    .append(audit, { value: `transfer ${number}` })
    .save(await audit.position("reader"), await Array.fromAsync(audit.read()))
    .commit();
}

export async function readLedger(database: Database): Promise<Ledger> {
  const accounts = await database.topic("accounts");
  const audit = await database.topic("audit");
  return {
    accounts: await Array.fromAsync(accounts.keys(), async (key) => [key, (await accounts.get(key))?.value] as const),
    history: await Array.fromAsync(accounts.read({ key: "édith" }), ({ value }) => value),
    audit: await Array.fromAsync(audit.read(), ({ value }) => value),
    position: (await audit.position("reader")).offsets,
  };
}
