/**
 * What a TypeScript program may keep a log of records in, each behind the same few verbs and with what its users would
 * write: records of bytes, in order, read back from the first one on.
 */
import { Database } from "bun:sqlite";
import { closeSync, fdatasyncSync, openSync, readSync, writeSync } from "node:fs";
import { appendFile, open } from "node:fs/promises";
import { join } from "node:path";
import { openLog } from "../../engine/embed/index.ts";
import { loadLmdb } from "./lmdb.ts";
import { storeOfLog } from "./work.ts";
import type { Store } from "./work.ts";

export const STORES = {
  "millrace": openMillrace,
  "bun:sqlite": openSqlite,
  "lmdb": openLmdb,
  "appendFile": openAppendFile,
  "pwrite, pread": openPwrite,
} as const;

export type StoreName = keyof typeof STORES;

async function openMillrace(dir: string, durable: boolean): Promise<Store> {
  const log = await openLog({ dir: join(dir, "data"), topic: "log", flush: durable ? "commit" : "os" });
  return storeOfLog(log);
}

/** With a write-ahead log, which is synced at each commit (FULL) or at checkpoints only (NORMAL). */
async function openSqlite(dir: string, durable: boolean): Promise<Store> {
  const database = new Database(join(dir, "log.sqlite"));
  database.run("PRAGMA journal_mode = WAL");
  database.run(`PRAGMA synchronous = ${durable ? "FULL" : "NORMAL"}`);
  database.run("CREATE TABLE log (offset INTEGER PRIMARY KEY, value BLOB NOT NULL)");
  const insert = database.prepare("INSERT INTO log (value) VALUES (?)");
  const select = database.prepare<{ value: Uint8Array }, []>("SELECT value FROM log ORDER BY offset");
  const insertAll = database.transaction((values: readonly Uint8Array[]) => {
    for (const value of values) insert.run(value);
  });
  return {
    append: (value) => insert.run(value),
    appendAll: insertAll,
    readAll: async () => {
      let bytes = 0;
      for (const { value } of select.iterate()) bytes += value.length;
      return bytes;
    },
    close: () => database.close(),
  };
}

async function openLmdb(dir: string, durable: boolean): Promise<Store> {
  const lmdb = await loadLmdb();
  // Without overlapping syncs a put resolves when it is on the device.
  const syncing = { noSync: !durable, overlappingSync: false };
  const database = lmdb.open({ path: join(dir, "lmdb"), encoding: "binary", keyEncoding: "uint32", ...syncing });
  let next = 0;
  return {
    append: (value) => database.put(next++, value),
    appendAll: (values) => database.transactionSync(() => {
      for (const value of values) void database.put(next++, value);
    }),
    readAll: async () => {
      let bytes = 0;
      for (const { value } of database.getRange({})) bytes += value.length;
      return bytes;
    },
    close: () => database.close(),
  };
}

const LENGTH_BYTES = 4;

/** Each value behind its length. */
function framed(values: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(values.reduce((sum, value) => sum + LENGTH_BYTES + value.length, 0));
  const view = new DataView(bytes.buffer);
  let at = 0;
  for (const value of values) {
    view.setUint32(at, value.length);
    bytes.set(value, at + LENGTH_BYTES);
    at += LENGTH_BYTES + value.length;
  }
  return bytes;
}

/** Returns the bytes of the values that are whole, and where the first one that is not begins. */
function walk(bytes: Uint8Array): { values: number; end: number } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let values = 0;
  let at = 0;
  while (at + LENGTH_BYTES <= bytes.length) {
    const length = view.getUint32(at);
    if (at + LENGTH_BYTES + length > bytes.length) break;
    values += bytes.subarray(at + LENGTH_BYTES, at + LENGTH_BYTES + length).length;
    at += LENGTH_BYTES + length;
  }
  return { values, end: at };
}

async function openAppendFile(dir: string, durable: boolean): Promise<Store> {
  const path = join(dir, "log");
  const file = await open(path, "a");
  const store = async (values: readonly Uint8Array[]): Promise<void> => {
    await appendFile(path, framed(values));
    if (durable) await file.datasync();
  };
  return {
    append: (value) => store([value]),
    appendAll: store,
    readAll: async () => walk(await Bun.file(path).bytes()).values,
    close: () => file.close(),
  };
}

const READ_BYTES = 2 ** 20;

/** The least that a program can do by itself: it waits for every call. */
async function openPwrite(dir: string, durable: boolean): Promise<Store> {
  const fd = openSync(join(dir, "log"), "w+");
  let end = 0;
  const store = (values: readonly Uint8Array[]): void => {
    const bytes = framed(values);
    end += writeSync(fd, bytes, 0, bytes.length, end);
    if (durable) fdatasyncSync(fd);
  };
  return {
    append: (value) => store([value]),
    appendAll: store,
    readAll: async () => {
      const buffer = new Uint8Array(READ_BYTES);
      let values = 0;
      for (let at = 0; at < end; ) {
        const got = readSync(fd, buffer, 0, READ_BYTES, at);
        const walked = walk(buffer.subarray(0, got));
        values += walked.values;
        at += walked.end;
      }
      return values;
    },
    close: () => closeSync(fd),
  };
}
