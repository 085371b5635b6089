/**
 * The lock of Node.js on Linux without the shim. node:sqlite is the only part of Node.js that calls fcntl: an exclusive
 * transaction on the empty file locks a range of it, which conflicts with the shim's lock and with Apache Kafka's.
 * The transaction is never committed, so the file stays empty.
 *
 * Like Kafka's, this lock ends when the process closes any descriptor of the file. SQLite defers its own closes,
 * across threads too, and O_PATH descriptors do not count, so nothing here opens the file in another way.
 */
import { accessSync, chmodSync, closeSync, constants, existsSync, openSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { ENOSYS, NativeError, errnoOf } from "../errno.ts";
import { FILE_MODE } from "../file_modes.ts";
import type { LockedFile } from "../system_locks.ts";

interface Database {
  exec(sql: string): void;
  close(): void;
}

type DatabaseClass = new (path: string) => Database;

const O_PATH = 0o1000_0000;
const SQLITE_BUSY = 5;
/** An owner that stops unlinks the file, possibly between its creation and our open. */
const CREATE_ATTEMPTS_MAX = 100;

/** The garbage collector would close a database, and so end its lock. */
const held = new Set<Database>();

/** Returns null if the lock is already held. */
export function lockThroughSqlite(given: string): LockedFile | null {
  const path = resolve(given); // SQLite would take "file:" for a URI
  const DatabaseSync = loadSqlite();
  // Opened first: if the path still names this file afterwards, it is the one that SQLite has locked.
  const fd = openCreated(DatabaseSync, path);
  let database: Database | null = null;
  try {
    database = new DatabaseSync(path);
    database.exec("PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE");
  } catch (error) {
    database?.close();
    closeSync(fd);
    if ((error as { errcode?: number }).errcode === SQLITE_BUSY) return null;
    throw failure(path);
  }
  const locked = database;
  held.add(locked);
  return {
    fd,
    close(): void {
      held.delete(locked);
      locked.close();
      closeSync(fd);
    },
  };
}

function openCreated(DatabaseSync: DatabaseClass, path: string): number {
  for (let attempt = 1; ; attempt++) {
    try {
      return openSync(path, O_PATH);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT" || attempt === CREATE_ATTEMPTS_MAX) throw error;
    }
    try {
      new DatabaseSync(path).close();
    } catch {
      throw failure(path);
    }
    try {
      chmodSync(path, FILE_MODE); // SQLite takes no mode
    } catch {
      // The file is gone again, or its file system has no modes. It is empty either way.
    }
  }
}

/** SQLite hides the system's error, so this looks for the usual ones. */
function failure(path: string): unknown {
  try {
    accessSync(existsSync(path) ? path : dirname(path), constants.W_OK);
  } catch (error) {
    return error;
  }
  return new NativeError("lock through node:sqlite", errnoOf({ code: "ENOLCK" }));
}

function loadSqlite(): DatabaseClass {
  const sqlite = process.getBuiltinModule("node:sqlite") as { DatabaseSync: DatabaseClass } | undefined;
  if (sqlite === undefined) throw new NativeError("lock through node:sqlite", -ENOSYS);
  return sqlite.DatabaseSync;
}
