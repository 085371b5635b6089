/**
 * The entry point of `import "millrace/testing"`. As in ../entry.ts, a `bun --hot` reload keeps the first
 * copy of the engine. A test broker of an earlier load is closed when the program asks for its port again.
 */
import { version } from "../../../package.json";
import "../entry.ts";
import type * as Api from "./index.ts";
import type { TestBroker, TestBrokerOptions, TestDatabase, TestDatabaseOptions } from "./index.ts";

interface Loads {
  /** Loads the test kit of the running engine. After a reload, a bundle holds a second copy of both. */
  readonly api: () => typeof Api;
  count: number;
  /** The latest test broker on each port that a program chose. */
  readonly byPort: Map<number, { readonly load: number; readonly broker: Promise<TestBroker> }>;
}

const LOADS_KEY = Symbol.for(`millrace/testing ${version}`);
const loads = ((globalThis as { [LOADS_KEY]?: Loads })[LOADS_KEY] ??= {
  api: () => require("./index.ts") as typeof Api,
  count: 0,
  byPort: new Map(),
});
const load = ++loads.count;

export function testBroker(options?: TestBrokerOptions): Promise<TestBroker> {
  const api = loads.api();
  const port = options?.port ?? 0;
  if (port === 0) return api.testBroker(options);
  const before = loads.byPort.get(port);
  const isReplaced = before !== undefined && before.load < load;
  const closed = Promise.allSettled(isReplaced ? [before.broker.then((broker) => broker.close())] : []);
  const broker = closed.then(() => api.testBroker(options));
  // A call that fails because this load holds the port must not hide the holder from the next load.
  const holder = before === undefined || isReplaced ? broker : broker.catch(() => before.broker);
  holder.catch(() => {}); // the caller gets the error
  loads.byPort.set(port, { load, broker: holder });
  return broker;
}

export function testDatabase(options?: TestDatabaseOptions): Promise<TestDatabase> {
  return loads.api().testDatabase(options);
}
