/**
 * Measures how long a node's event loop is held. A process of its own sends ApiVersions every 10 ms, because the
 * benchmark's loop is busy too. Run as `bun stall_probe.ts PORT PID`, this file is that process.
 */
import { readFileSync } from "node:fs";
import { apiVersionsRequest, apiVersionsResponse } from "../../engine/core/wire/api/18_api_versions.ts";
import { Program } from "../../test/support/programs/process.ts";
import { connect } from "../load/many_partitions.ts";

const PAUSE_MS = 10;

/** Makes Bun log each collection. */
export const LOG_COLLECTIONS = { BUN_JSC_logGC: "1" };

export interface Stalls {
  /** The most CPU time that the loop used during one wait. It includes the loop's part of a collection. */
  readonly stallCpuMs: number;
  readonly stallMs: number;
}

/** Resolves to a function that ends the probes, and returns the worst of all nodes. */
export async function probeStalls(nodes: readonly { pid: number; port: number }[]): Promise<() => Promise<Stalls>> {
  const probes = nodes.map(({ pid, port }) => Program.start([process.execPath, import.meta.path, `${port}`, `${pid}`]));
  await Promise.all(probes.map((probe) => probe.waitFor(/^stall/m, 60_000)));
  return async () => {
    await Promise.all(probes.map((probe) => probe.kill()));
    const lines = probes.flatMap((probe) => [...probe.output.matchAll(/^stall (\d+) (\d+)$/gm)]);
    const worst = (at: number): number => Math.max(...lines.map((line) => Number(line[at])));
    return { stallCpuMs: worst(1), stallMs: worst(2) };
  };
}

/** From the output of a node with LOG_COLLECTIONS. */
export function longestCollectionMs(output: string): number {
  return Math.round(Math.max(0, ...Array.from(output.matchAll(/\bp=([\d.]+)ms/g), ([, ms]) => Number(ms))));
}

if (import.meta.main) {
  const [port, pid] = process.argv.slice(2).map(Number);
  const loopMs = (): number => parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "latin1")) / 1e6;
  const client = await connect(port!);
  for (let worstCpuMs = 0, worstMs = 0; ; await Bun.sleep(PAUSE_MS)) {
    const beganMs = performance.now();
    const usedMs = loopMs();
    await client.call(
      { request: apiVersionsRequest, response: apiVersionsResponse },
      { clientSoftwareName: "probe", clientSoftwareVersion: "1" },
    );
    const cpuMs = loopMs() - usedMs;
    const ms = performance.now() - beganMs;
    if (cpuMs > worstCpuMs || ms > worstMs) console.log(`stall ${Math.round(cpuMs)} ${Math.round(ms)}`);
    [worstCpuMs, worstMs] = [Math.max(worstCpuMs, cpuMs), Math.max(worstMs, ms)];
  }
}
