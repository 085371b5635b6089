/** The same operations on Millrace and on the runtime's own SQLite. Both fsync every commit. */
import { openDatabase } from "millrace";
import { openSqlite } from "./open_sqlite.ts";

export interface Side {
  append(key: string): Promise<unknown> | unknown;
  /** Writes to two topics or tables atomically. */
  appendTwo(key: string): Promise<unknown> | void;
  countKeys(prefix: string): Promise<number> | number;
  /** The same, and verifies each key's value. */
  countEntries(prefix: string): Promise<number> | number;
  /** Stores an order with its message, and relays that. `savesPosition` is false where the deletion alone will do. */
  outbox(savesPosition: boolean): Promise<(id: string) => Promise<void> | void>;
  /** Overwrites a key and compacts, which moves every record. */
  compact(): Promise<void> | void;
  /** Reads the key's last version, and appends if it is still that. */
  appendIfUnchanged(key: string): Promise<unknown> | void;
  putAll(keys: readonly string[]): Promise<unknown> | void;
  /** Makes `count` lookups of random keys, each in the side's usual way. */
  lookUp(count: number): Promise<void> | void;
  /** Processes all input, 100 records at a time, and stores a result for each record or for each hundred. */
  project(isEach: boolean): Promise<void> | void;
  appendInput(keys: readonly string[]): Promise<unknown> | void;
  close(): Promise<void> | void;
}

export const KEYS = 1_000_000;
const VALUE = "v".repeat(100);
const BATCH = 100;

export const keyOf = (n: number) => `key-${String(n).padStart(8, "0")}`;
export const randomKey = (count: number) => keyOf(Math.floor(Math.random() * count));

function check(value: unknown): void {
  if (value !== VALUE) throw new Error(`a lookup returned ${String(value)}`);
}

export async function millrace(dir: string): Promise<Side> {
  const db = await openDatabase(dir);
  const open = (name: string) => db.topic(name, { values: "text" });
  const events = await open("events");
  const latest = await open("latest");
  const recordsOf = (keys: readonly string[]) => keys.map((key) => ({ key, value: VALUE }));
  return {
    append: (key) => events.append({ key, value: VALUE }),
    appendTwo: (key) =>
      db.atomic().append(events, { key, value: VALUE }).append(latest, { key, value: VALUE }).commit(),
    countKeys: async (prefix) => (await Array.fromAsync(latest.keys({ prefix }))).length,
    async countEntries(prefix) {
      let count = 0;
      for await (const { value } of latest.entries({ prefix })) count += (check(value), 1);
      return count;
    },
    async outbox(savesPosition) {
      const position = await events.position("relay");
      const relay = events.followMany({ from: position });
      return async (key) => {
        const order = db.atomic().append(latest, { key, value: VALUE }, { ifLastOffset: null });
        await order.append(events, { key, value: VALUE }).commit();
        const messages = (await relay.next()).value!;
        check(messages[0]!.value);
        if (savesPosition) await position.save(messages);
        await events.deleteBefore(savesPosition ? position.offsets[0]! : messages.at(-1)!.offset + 1);
      };
    },
    async compact() {
      await latest.append(recordsOf([keyOf(0)])).then(() => latest.get(keyOf(0)));
      await (await db.topic("latest", { config: { "cleanup.policy": "compact" } })).cleanUp();
    },
    appendIfUnchanged: async (key) =>
      events.append({ key, value: VALUE }, { ifLastOffset: (await events.get(key))?.offset ?? null }),
    putAll: (keys) => latest.append(recordsOf(keys)).then(() => latest.get(keys[0]!)),
    async lookUp(count) {
      for (let left = count; left > 0; left--) check((await latest.get(randomKey(KEYS)))?.value);
    },
    appendInput: (keys) => events.append(recordsOf(keys)),
    async project(isEach) {
      const position = await events.position("projector");
      for await (const records of events.readMany({ from: position, batchSize: BATCH })) {
        const results = (isEach ? records : records.slice(0, 1)).map(({ key, value }) => ({ key, value }));
        await db.atomic().append(latest, results).save(position, records).commit();
      }
    },
    close: () => db.close(),
  };
}

export async function sqlite(dir: string): Promise<Side> {
  const db = await openSqlite(dir);
  db.exec(`
    PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -400000;
    CREATE TABLE IF NOT EXISTS events (id INTEGER PRIMARY KEY, key TEXT, value TEXT);
    CREATE INDEX IF NOT EXISTS by_key ON events (key, id);
    CREATE TABLE IF NOT EXISTS latest (key TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS outbox (id INTEGER PRIMARY KEY AUTOINCREMENT, key TEXT, value TEXT);
    CREATE TABLE IF NOT EXISTS positions (name TEXT PRIMARY KEY, id INTEGER)`);
  const last = db.prepare("SELECT id, value FROM events WHERE key = ? ORDER BY id DESC LIMIT 1");
  const insertIf = db.prepare(
    "INSERT INTO events (key, value) SELECT ?, ? WHERE (SELECT max(id) FROM events WHERE key = ?) IS ?",
  );
  const insert = db.prepare("INSERT INTO events (key, value) VALUES (?, ?)");
  const put = db.prepare("INSERT OR REPLACE INTO latest VALUES (?, ?)");
  const get = db.prepare("SELECT value FROM latest WHERE key = ?");
  const next = db.prepare("SELECT id, key, value FROM events WHERE id > ? ORDER BY id LIMIT ?");
  const save = db.prepare("INSERT OR REPLACE INTO positions VALUES ('projector', ?)");
  const inTransaction = (work: () => void): void => {
    db.exec("BEGIN");
    work();
    db.exec("COMMIT");
  };
  const keysIn = db.prepare("SELECT key FROM latest WHERE key >= ? AND key < ?");
  const entriesIn = db.prepare("SELECT key, value FROM latest WHERE key >= ? AND key < ?");
  return {
    countEntries: (prefix) => entriesIn.all(prefix, `${prefix}~`).map((row) => check(row["value"])).length,
    async outbox(savesPosition) {
      const place = db.prepare("INSERT INTO latest VALUES (?, ?)");
      const announce = db.prepare("INSERT INTO outbox (key, value) VALUES (?, ?)");
      const unsent = db.prepare("SELECT id, key, value FROM outbox WHERE id > ? ORDER BY id LIMIT 500");
      const deleteUpTo = db.prepare("DELETE FROM outbox WHERE id <= ?");
      let sent = 0;
      return (key) => {
        inTransaction(() => [place.run(key, VALUE), announce.run(key, VALUE)]);
        const messages = unsent.all(sent);
        check(messages[0]!["value"]);
        sent = messages.at(-1)!["id"] as number;
        if (savesPosition) save.run(sent);
        deleteUpTo.run(sent);
      };
    },
    append: (key) => put.run(key, VALUE),
    appendTwo: (key) => inTransaction(() => [insert.run(key, VALUE), put.run(key, VALUE)]),
    countKeys: (prefix) => keysIn.all(prefix, `${prefix}~`).length,
    compact: () => db.exec("VACUUM"),
    appendIfUnchanged(key) {
      if (insertIf.run(key, VALUE, key, last.get(key)?.["id"] ?? null).changes !== 1) throw new Error("a conflict");
    },
    putAll: (keys) => inTransaction(() => keys.forEach((key) => put.run(key, VALUE))),
    lookUp(count) {
      for (let left = count; left > 0; left--) check(get.get(randomKey(KEYS))?.["value"]);
    },
    appendInput: (keys) => inTransaction(() => keys.forEach((key) => insert.run(key, VALUE))),
    project(isEach) {
      const from = db.prepare("SELECT id FROM positions").get()?.["id"] ?? 0;
      for (let rows = next.all(from, BATCH); rows.length > 0; rows = next.all(rows.at(-1)!["id"]!, BATCH)) {
        inTransaction(() => {
          for (const row of isEach ? rows : rows.slice(0, 1)) put.run(row["key"]!, row["value"]!);
          save.run(rows.at(-1)!["id"]!);
        });
      }
    },
    close: () => db.close(),
  };
}
