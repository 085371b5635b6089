/**
 * One slice of one store, in a process of its own; prints records a second, the median latency of a call, and the
 * processor time of a record:
 *
 *   bun bench/embedded/child.ts --store millrace --work single|batch|read --durable 0|1 --dir DIR --ms 800
 */
import { STORES } from "./stores.ts";
import type { StoreName } from "./stores.ts";
import { measure } from "./work.ts";

function argument(name: string): string {
  const value = process.argv[process.argv.indexOf(`--${name}`) + 1];
  if (value === undefined || !process.argv.includes(`--${name}`)) throw new Error(`--${name} is missing`);
  return value;
}

if (import.meta.main) {
  const store = await STORES[argument("store") as StoreName](argument("dir"), argument("durable") === "1");
  const result = await measure(store, argument("work"), Number(argument("ms")));
  await store.close();
  console.log(JSON.stringify(result));
  process.exit(0);
}
