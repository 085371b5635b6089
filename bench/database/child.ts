/** One step of bench/database.ts: `child.mjs millrace|sqlite STEP DIR`. Both sides fsync every commit. */
import { execFileSync } from "node:child_process";
import { writeSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { openDatabase } from "millrace";
import { SCALING, cpuMicrosOf } from "./scaling.ts";

interface Side {
  append(key: string): Promise<unknown> | unknown;
  /** Writes to two topics or tables atomically. */
  appendTwo(key: string): Promise<unknown> | void;
  countKeys(prefix: string): Promise<number> | number;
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
    append: (key) => events.append({ key, value: VALUE }),
    appendTwo: (key) =>
      db.atomic().append(events, { key, value: VALUE }).append(latest, { key, value: VALUE }).commit(),
    countKeys: async (prefix) => (await Array.fromAsync(latest.keys({ prefix }))).length,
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
  const keysIn = db.prepare("SELECT key FROM latest WHERE key >= ? AND key < ?");
  return {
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

/** The rate of `work`, which counts for `units`, in the last slice. The others are the warm-up. */
async function rateOf(units: number, workers: number, work: (worker: number) => unknown, slices = 2): Promise<number> {
  let rate = 0;
  for (let slice = 0; slice < slices; slice++) {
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

async function project(side: Side, isEach: boolean, slices = 2): Promise<number> {
  let rate = 0;
  for (let slice = 0; slice < slices; slice++) {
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

/** A second handle's lookups warm the JIT, but not the cache of SQLite's first. */
async function uncached(side: Side, second: Side): Promise<number> {
  await second.lookUp(50_000);
  await second.close();
  execFileSync("find", [dir, "-type", "f", "-exec", "dd", "if={}", "iflag=nocache", "count=0", "status=none", ";"]);
  return (await cpuMicrosOf(1, () => side.lookUp(2_000))) / 2_000;
}

async function list(side: Side): Promise<void> {
  if ((await side.countKeys(randomKey(KEYS).slice(0, -2))) !== 100) throw new Error("a listing lacks keys");
}

const [name, step, dir] = process.argv.slice(2) as [string, string, string];
const openedMs = performance.now();
const open = name === "sqlite" ? sqlite : millrace;
const side = await open(dir);
let written = 0;
const STEPS: Readonly<Record<string, (dir: string) => Promise<number>>> = {
  append: () => rateOf(1, 1, () => side.append(keyOf(written++))),
  atomic: () => rateOf(1, 1, () => side.appendTwo(keyOf(written++))),
  "atomic-warm": () => rateOf(1, 1, () => side.appendTwo(keyOf(written++)), 5),
  "project-one-warm": () => project(side, false, 6),
  compacted: async () => (await side.compact(), rateOf(1_000, 1, () => side.lookUp(1_000))),
  uncached: async () => uncached(side, await open(dir)),
  list: () => rateOf(1, 1, () => list(side)),
  conditional: () => rateOf(1, 100, (worker) => side.appendIfUnchanged(keyOf(worker))),
  latest: () => rateOf(1_000, 1, () => side.lookUp(1_000)),
  "project-each": () => project(side, true),
  "project-one": () => project(side, false),
  fill: () => fill(side),
  "fill-and-die": () => fill(side),
  reopen: async () => (await side.lookUp(1), performance.now() - openedMs),
};
writeSync(1, String(await (STEPS[step] ?? SCALING[step]!)(dir)));
if (step === "fill-and-die") process.kill(process.pid, "SIGKILL");
await side.close();
