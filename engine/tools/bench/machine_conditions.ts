import { cgroupProcessorLimit } from "../../io/cgroup_limits.ts";
import { readSystemFile } from "../../io/machine_share.ts";

/** Conditions that affect results between machines with the same CPU name. A field is null if it is unknown. */
export interface MachineConditions {
  /** Distinguishes CPUs that share a name, for example "family 25, model 1, 2.4 GHz". */
  readonly processorModel: string | null;
  /** The container's CPU quota, in CPUs. */
  readonly processorLimit: number | null;
  /** A hypervisor may steal CPU time and reclaim unused memory. */
  readonly isVirtual: boolean | null;
  /** The default algorithm for new TCP connections. */
  readonly congestionControl: string | null;
  readonly pageCacheBytes: number | null;
  /** Unused memory. On a virtual machine, the first write to it is expensive. */
  readonly memoryFreeBytes: number | null;
  /** The one-minute load average. */
  readonly load: number | null;
}

/** `read` returns the contents of a system file, or "" if it is missing. */
export function machineConditions(read: (path: string) => string = readSystemFile): MachineConditions {
  const processor = read("/proc/cpuinfo").split("\n\n")[0]!;
  const memory = read("/proc/meminfo");
  const congestionControl = read("/proc/sys/net/ipv4/tcp_congestion_control").trim();
  const [load = ""] = read("/proc/loadavg").split(" ");
  const processorLimit = cgroupProcessorLimit(read);
  return {
    processorModel: modelOf(processor),
    processorLimit: processorLimit === Infinity ? null : processorLimit,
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

function fieldOf(text: string, name: string): string | null {
  return new RegExp(`^${name}\\s*:\\s*(.+)$`, "m").exec(text)?.[1] ?? null;
}

function bytesOf(memory: string, name: string): number | null {
  const kib = fieldOf(memory, name);
  return kib === null ? null : Number.parseInt(kib, 10) * 1024;
}
