/** Writes and reads the golden database through the public API of any release. */
import type { Database, TopicRecord } from "../../../engine/embed/index.ts";

const KEYS: readonly string[] = ["ada", "grace", "édith", "deleted", "late", "absent"];

export interface DatabaseInventory {
  readonly topics: readonly string[];
  readonly accounts: readonly TopicRecord<unknown>[];
  readonly audit: readonly TopicRecord<unknown>[];
  readonly keys: Readonly<Record<string, { readonly latest: number | null; readonly history: readonly number[] }>>;
  readonly positions: Readonly<Record<string, readonly number[]>>;
}

/** Writes enough for a close to save each partition's key index. */
export async function fillDatabase(database: Database): Promise<void> {
  const accounts = await database.topic("accounts", { partitions: 2 });
  const audit = await database.topic("audit", { values: "text" });
  for (let round = 0; round < 5; round++) {
    for (const key of KEYS.slice(0, 4)) await accounts.append({ key, value: { round }, headers: { by: key } });
    await audit.append({ value: `round ${round}` });
  }
  await accounts.append({ key: "deleted", value: null });
  for (const partition of [0, 0, 1, 1]) {
    const address = await accounts.append({ key: "padding", value: ".".repeat(600_000) }, { partition });
    await accounts.get("padding", { partition });
    await (await accounts.position("saved")).save(address);
  }
  await audit.deleteBefore(2);
}

/** Adds records that the saved key indexes do not cover, and a position that is part of a transaction. */
export async function extendDatabase(database: Database): Promise<void> {
  const accounts = await database.topic("accounts");
  const audit = await database.topic("audit", { values: "text" });
  const address = await accounts.append({ key: "late", value: { round: 5 } });
  await database
    .atomic()
    .append(accounts, { key: "ada", value: { round: 5 } })
    .append(audit, { value: "atomic" })
    .save(await accounts.position("atomic"), address)
    .commit();
}

export async function readDatabase(database: Database): Promise<DatabaseInventory> {
  const accounts = await database.topic("accounts");
  const audit = await database.topic("audit", { values: "text" });
  const keys = await Array.fromAsync(KEYS, async (key) => {
    const history = await Array.fromAsync(accounts.read({ key }), ({ offset }) => offset);
    return [key, { latest: (await accounts.get(key))?.offset ?? null, history }] as const;
  });
  return {
    topics: database.listTopics(),
    accounts: (await Array.fromAsync(accounts.read())).filter(({ key }) => key !== "padding"),
    audit: await Array.fromAsync(audit.read()),
    keys: Object.fromEntries(keys),
    positions: {
      saved: (await accounts.position("saved")).offsets,
      atomic: (await accounts.position("atomic")).offsets,
    },
  };
}
