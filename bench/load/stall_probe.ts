/**
 * Loaded before the broker (`bun --preload`): a timer of one millisecond that notes by how much it comes late, which
 * is how long the event loop did something else. Answers each question on the Unix socket named in MILLRACE_STALL_PROBE
 * with what it noted since the last one, as a line of JSON.
 */
import { openSync, readSync } from "node:fs";
import { Histogram } from "../../engine/tools/bench/histogram.ts";
import type { LatencySummary } from "../../engine/tools/bench/histogram.ts";

/** Null: the timer has not come once. */
export interface Stalls {
  readonly all: LatencySummary | null;
  /** Without the time in which the loop was ready to run, and others had the processors. */
  readonly own: LatencySummary | null;
}

const path = process.env["MILLRACE_STALL_PROBE"];
const TICK_MS = 1;

/** For how long this thread has waited for a processor so far: the second number of its schedstat. */
function waitedMs(file: number, buffer: Buffer): number {
  const count = readSync(file, buffer, 0, buffer.length, 0);
  return Number(buffer.toString("latin1", 0, count).split(" ")[1]) / 1e6;
}

if (path !== undefined) {
  const all = new Histogram();
  const own = new Histogram();
  const schedstat = openSync("/proc/thread-self/schedstat", "r");
  const buffer = Buffer.alloc(128);
  let waitedBefore = waitedMs(schedstat, buffer);
  let before = performance.now();
  setInterval(() => {
    const waited = waitedMs(schedstat, buffer);
    const now = performance.now();
    const late = Math.max(0, now - before - TICK_MS);
    all.record(late * 1e6);
    own.record(Math.max(0, late - (waited - waitedBefore)) * 1e6);
    before = now;
    waitedBefore = waited;
  }, TICK_MS).unref();
  Bun.listen({
    unix: path,
    socket: {
      data(socket) {
        const stalls: Stalls = { all: all.summary(), own: own.summary() };
        socket.end(`${JSON.stringify(stalls)}\n`);
        all.clear();
        own.clear();
      },
    },
  }).unref();
}
