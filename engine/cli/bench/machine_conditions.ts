import { readFileSync } from "node:fs";

/** What changes figures though the processor's name is the same. Null: the system does not tell. */
export interface MachineConditions {
  /** Many processors carry one name: "family 25, model 1, 2.4 GHz". */
  readonly processorModel: string | null;
  /** Of a container: the most processors' time that it gets. */
  readonly processorLimit: number | null;
  /** A host may take processor time and unused memory away. */
  readonly isVirtual: boolean | null;
  /** What new TCP connections have. */
  readonly congestionControl: string | null;
  readonly pageCacheBytes: number | null;
  /** Memory that nobody uses: on a virtual machine whoever first writes there pays for it. */
  readonly memoryFreeBytes: number | null;
  /** Processes that wanted a processor, on average over the last minute. */
  readonly load: number | null;
}

/** `read` gives the text of a file of the system, "" where there is none. */
export function machineConditions(read: (path: string) => string = readText): MachineConditions {
  const processor = read("/proc/cpuinfo").split("\n\n")[0]!;
  const memory = read("/proc/meminfo");
  const congestionControl = read("/proc/sys/net/ipv4/tcp_congestion_control").trim();
  const [load = ""] = read("/proc/loadavg").split(" ");
  return {
    processorModel: modelOf(processor),
    processorLimit: limitOf(read("/sys/fs/cgroup/cpu.max")),
    isVirtual: fieldOf(processor, "flags")?.split(" ").includes("hypervisor") ?? null,
    congestionControl: congestionControl === "" ? null : congestionControl,
    pageCacheBytes: bytesOf(memory, "Cached"),
    memoryFreeBytes: bytesOf(memory, "MemFree"),
    load: load === "" ? null : Number(load),
  };
}

function modelOf(processor: string): string | null {
  const family = fieldOf(processor, "cpu family");
  const model = fieldOf(processor, "model");
  if (family === null || model === null) return null;
  const mhz = Number(fieldOf(processor, "cpu MHz") ?? Number.NaN);
  return `family ${family}, model ${model}${mhz > 0 ? `, ${(mhz / 1000).toFixed(1)} GHz` : ""}`;
}

/** "max 100000", or so many microseconds of so many. */
function limitOf(text: string): number | null {
  const [quota, period] = text.split(" ").map(Number);
  return quota! > 0 && period! > 0 ? quota! / period! : null;
}

function fieldOf(text: string, name: string): string | null {
  return new RegExp(`^${name}\\s*:\\s*(.+)$`, "m").exec(text)?.[1] ?? null;
}

function bytesOf(memory: string, name: string): number | null {
  const kib = fieldOf(memory, name);
  return kib === null ? null : Number.parseInt(kib, 10) * 1024;
}

function readText(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}
