/**
 * Each runtime runs this in a project with the package installed. Every mode except `broker` prints one number:
 *
 *   broker DIR                               serves until it is killed
 *   ready                                    milliseconds from the import to a test broker with a topic
 *   millrace|sqlite DIR WORK DURABLE         records a second
 */
import { join } from "node:path";
import process from "node:process";
import type { EmbeddedLog } from "../../engine/embed/index.ts";
import { measure, storeOfLog } from "../embedded/work.ts";
import type { Store } from "../embedded/work.ts";

/** V8 takes longer than JavaScriptCore to reach its top JIT tier. */
const SLICE_MS = 1_200;

/** Mirrors the bun:sqlite store in embedded/stores.ts. */
async function openSqlite(dir: string, isDurable: boolean): Promise<Store> {
  const { DatabaseSync } = await import("node:sqlite");
  const database = new DatabaseSync(join(dir, "log.sqlite"));
  database.exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = ${isDurable ? "FULL" : "NORMAL"}`);
  database.exec("CREATE TABLE log (offset INTEGER PRIMARY KEY, value BLOB NOT NULL)");
  const insert = database.prepare("INSERT INTO log (value) VALUES (?)");
  const select = database.prepare("SELECT value FROM log ORDER BY offset");
  return {
    append: (value) => insert.run(value),
    appendAll: (values) => {
      database.exec("BEGIN");
      for (const value of values) insert.run(value);
      database.exec("COMMIT");
    },
    readAll: () => {
      let bytes = 0;
      for (const { value } of select.iterate()) bytes += (value as Uint8Array).length;
      return Promise.resolve(bytes);
    },
    close: () => database.close(),
  };
}

async function openMillrace(dir: string, isDurable: boolean): Promise<Store> {
  const { openLog } = await import("millrace");
  const log = await openLog({ dir: join(dir, "data"), topic: "log", flush: isDurable ? "commit" : "os" });
  return storeOfLog(log as unknown as EmbeddedLog);
}

const [what, dir, ...more] = process.argv.slice(2) as [string, string, ...string[]];
if (what === "broker") {
  const { startBroker } = await import("millrace");
  const properties = JSON.parse(more[0]!) as Record<string, string>;
  console.log(`ready on ${(await startBroker({ dir, port: 0, flush: "os", properties })).port}`);
} else if (what === "ready") {
  const begun = performance.now();
  const { testBroker } = await import("millrace/testing");
  const broker = await testBroker({ topics: { orders: 1 } });
  console.log(performance.now() - begun);
  await broker.close();
} else {
  const store = await (what === "sqlite" ? openSqlite : openMillrace)(dir, more[1] === "true");
  console.log((await measure(store, more[0]!, SLICE_MS)).recordsPerSecond);
  await store.close();
}
