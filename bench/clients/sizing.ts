/** Sizes a client's run by time, although the clients take a number of records. */
import { RECORD_BYTES } from "./tools.ts";
import type { ClientTool } from "./tools.ts";

/** Rates vary between runs, and one that ends too soon has to be repeated. */
const MARGIN = 1.15;

/** `value` is the tool's result. The latency tool waits for each record before it sends the next. */
export function recordsPerSecond({ unit }: Pick<ClientTool, "unit">, value: number): number {
  return unit === "ms" ? 1_000 / value : (value * 1e6) / RECORD_BYTES;
}

/** For a side's first run, which only finds its rate. */
export function firstRecords({ unit }: Pick<ClientTool, "unit">): number {
  return unit === "ms" ? 5_000 : 300_000;
}

/** `rates` are those of the side's runs so far, in records per second. */
export function recordsFor(seconds: number, rates: readonly number[]): number {
  return Math.ceil(Math.max(...rates.slice(-3)) * seconds * MARGIN);
}
