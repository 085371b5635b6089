/** One step of bench/database.ts: `child.mjs millrace|sqlite STEP DIR`. Both sides fsync every commit. */
import { writeSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { openDatabase } from "millrace";

interface Side {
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

const KEYS = 1_000_000;
const VALUE = "v".repeat(100);
const BATCH = 100;
const INPUT_RECORDS = 100_000;
const RESULT_KEYS = 10_000;
const SLICE_MS = 1_500;

const keyOf = (n: number) => `key-${String(n).padStart(8, "0")}`;
const randomKey = (count: number) => keyOf(Math.floor(Math.random() * count));

function check(value: unknown): void {
  if (value !== VALUE) throw new Error(`a lookup returned ${String(value)}`);
}

async function millrace(dir: string): Promise<Side> {
  const db = await openDatabase(dir);
  const open = (name: string) => db.topic(name, { values: "text" });
  const [events, latest] = [await open("events"), await open("latest")];
  const recordsOf = (keys: readonly string[]) => keys.map((key) => ({ key, value: VALUE }));
  return {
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

function sqlite(dir: string): Side {
  const db = new DatabaseSync(join(dir, "db.sqlite"));
  db.exec(`
    PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -400000;
    CREATE TABLE IF NOT EXISTS events (id INTEGER PRIMARY KEY, key TEXT, value TEXT);
    CREATE INDEX IF NOT EXISTS by_key ON events (key, id);
    CREATE TABLE IF NOT EXISTS latest (key TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID;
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
  return {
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

/** The rate of `work`, which counts for `units`, after a warm-up of the same length. */
async function rateOf(units: number, workers: number, work: (worker: number) => unknown): Promise<number> {
  let rate = 0;
  for (let slice = 0; slice < 2; slice++) {
    const startMs = performance.now();
    let count = 0;
    const loop = async (_: unknown, worker: number): Promise<void> => {
      for (; performance.now() < startMs + SLICE_MS; count += units) await work(worker);
    };
    await Promise.all(Array.from({ length: workers }, loop));
    rate = (1_000 * count) / (performance.now() - startMs);
  }
  return rate;
}

async function project(side: Side, isEach: boolean): Promise<number> {
  let rate = 0;
  for (let slice = 0; slice < 2; slice++) {
    await side.appendInput(Array.from({ length: INPUT_RECORDS }, () => randomKey(RESULT_KEYS)));
    const startMs = performance.now();
    await side.project(isEach);
    rate = (1_000 * INPUT_RECORDS) / (performance.now() - startMs);
  }
  return rate;
}

async function fill(side: Side): Promise<number> {
  for (let from = 0; from < KEYS; from += 5_000)
    await side.putAll(Array.from({ length: 5_000 }, (_, at) => keyOf(from + at)));
  return 0;
}

const [name, step, dir] = process.argv.slice(2) as [string, string, string];
const openedMs = performance.now();
const side = name === "sqlite" ? sqlite(dir) : await millrace(dir);
const STEPS: Readonly<Record<string, () => Promise<number>>> = {
  conditional: () => rateOf(1, 100, (worker) => side.appendIfUnchanged(keyOf(worker))),
  latest: () => rateOf(1_000, 1, () => side.lookUp(1_000)),
  "project-each": () => project(side, true),
  "project-one": () => project(side, false),
  fill: () => fill(side),
  "fill-and-die": () => fill(side),
  reopen: async () => (await side.lookUp(1), performance.now() - openedMs),
};
writeSync(1, String(await STEPS[step]!()));
if (step === "fill-and-die") process.kill(process.pid, "SIGKILL");
await side.close();
