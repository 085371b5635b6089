/** Keeps the cost of a virtual machine's untouched memory out of a slice on volumes; see reserve_memory.c. */
import { Program } from "../../test/support/programs/process.ts";
import { buildProgram } from "../load/native_build.ts";
import { TIMEOUT_MS } from "../nodes/trio.ts";
import { offeredRate } from "./rows.ts";
import type { Row } from "./rows.ts";
import type { Timing } from "./slice.ts";
import { MIB } from "./volume_kinds.ts";
import { loadSeconds } from "./volumes.ts";

/** For each node's journal and buffers. */
const SPARE_MIB = 256;

/** `peakMegabytes` is the highest throughput that the workload has had so far. */
export async function reserveMemory(row: Row, timing: Timing, peakMegabytes: number): Promise<AsyncDisposable> {
  const offered = offeredRate(row.workload) * row.workload.recordBytes;
  const bytes = (Number.isFinite(offered) ? offered : peakMegabytes * 1e6) * loadSeconds(row, timing);
  const program = Program.start([
    buildProgram("reserve_memory"),
    String(row.nodes * Math.ceil(bytes / MIB + SPARE_MIB)),
  ]);
  await program.waitFor(/^ready/m, TIMEOUT_MS);
  return { [Symbol.asyncDispose]: () => program.kill() };
}
