import { readFileSync, readdirSync } from "node:fs";
import { cpus, networkInterfaces, totalmem } from "node:os";
import { descriptorTargets } from "../../io/system/descriptor_targets.ts";

/** What a process has used so far. */
export interface ProcessUsage {
  /** User and system time of all threads. */
  readonly cpuSeconds: number;
  readonly residentBytes: number;
}

/** Time of all processors of the machine so far. */
export interface MachineUsage {
  readonly busySeconds: number;
  /** What a host took away from this virtual machine. */
  readonly stealSeconds: number;
}

export interface MachineFacts {
  readonly processor: string;
  readonly processors: number;
  readonly memoryBytes: number;
  readonly system: string;
  readonly runtime: string;
}

/**
 * Processes and processors of this machine, seen from outside. Null, or -1, where the system does not tell
 * (anything but Linux, or a process of somebody else).
 */
export interface MachineWatch {
  facts(): MachineFacts;
  ownCpuSeconds(): number;
  processUsage(pid: number): ProcessUsage | null;
  machineUsage(): MachineUsage | null;
  memoryAvailableBytes(): number;
  /** The process that listens on the port of an address of this machine. */
  listenerOf(host: string, port: number): number | null;
  commandLine(pid: number): string;
}

/** USER_HZ is 100 on every Linux. */
const TICKS_PER_SECOND = 100;
const PAGE_BYTES = 4096;
const TCP_LISTEN = "0A";

export class SystemMachineWatch implements MachineWatch {
  facts(): MachineFacts {
    const processors = cpus();
    return {
      processor: processors[0]?.model ?? "unknown",
      processors: processors.length,
      memoryBytes: totalmem(),
      system: `${process.platform} ${readText("/proc/sys/kernel/osrelease").trim()} ${process.arch}`,
      runtime: `Bun ${process.versions.bun}`,
    };
  }

  ownCpuSeconds(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  }

  processUsage(pid: number): ProcessUsage | null {
    const stat = readText(`/proc/${pid}/stat`);
    // The name in front may hold anything, a bracket too.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    if (fields.length < 22) return null;
    return {
      cpuSeconds: (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND,
      residentBytes: Number(fields[21]) * PAGE_BYTES,
    };
  }

  machineUsage(): MachineUsage | null {
    return parseMachineUsage(readText("/proc/stat"));
  }

  memoryAvailableBytes(): number {
    const kib = /^MemAvailable:\s+(\d+)/m.exec(readText("/proc/meminfo"))?.[1];
    return kib === undefined ? -1 : Number(kib) * 1024;
  }

  listenerOf(host: string, port: number): number | null {
    if (!isOwnAddress(host)) return null;
    const inodes = new Set([
      ...listeningInodes(readText("/proc/net/tcp"), port),
      ...listeningInodes(readText("/proc/net/tcp6"), port),
    ]);
    return inodes.size === 0 ? null : ownerOf(inodes);
  }

  commandLine(pid: number): string {
    return readText(`/proc/${pid}/cmdline`).replaceAll("\0", " ").trim();
  }
}

/** Returns null if the usage of any process is unknown. */
export function totalUsage(machine: MachineWatch, pids: readonly number[]): ProcessUsage | null {
  const total = { cpuSeconds: 0, residentBytes: 0 };
  for (const pid of pids) {
    const usage = machine.processUsage(pid);
    if (usage === null) return null;
    total.cpuSeconds += usage.cpuSeconds;
    total.residentBytes += usage.residentBytes;
  }
  return total;
}

/** The first line of /proc/stat; null for a text without it. */
export function parseMachineUsage(text: string): MachineUsage | null {
  const match = /^cpu\s+([\d ]+)/m.exec(text);
  if (match === null) return null;
  const ticks = match[1]!.trim().split(/\s+/).map(Number);
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0, steal = 0] = ticks;
  return {
    busySeconds: (user + nice + system + irq + softirq) / TICKS_PER_SECOND,
    stealSeconds: steal / TICKS_PER_SECOND,
  };
}

/** Inodes of the sockets that listen on `port`, from the text of /proc/net/tcp. */
export function listeningInodes(table: string, port: number): string[] {
  const wanted = port.toString(16).toUpperCase().padStart(4, "0");
  return table.split("\n").slice(1).map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields[3] === TCP_LISTEN && fields[1]!.endsWith(`:${wanted}`))
    .map((fields) => fields[9]!);
}

function ownerOf(inodes: ReadonlySet<string>): number | null {
  for (const name of readdirSync("/proc")) {
    if (!/^\d+$/.test(name)) continue;
    try {
      for (const target of descriptorTargets(Number(name))) {
        const inode = /^socket:\[(\d+)\]$/.exec(target)?.[1];
        if (inode !== undefined && inodes.has(inode)) return Number(name);
      }
    } catch {
      continue; // ended meanwhile, or somebody else's
    }
  }
  return null;
}

function isOwnAddress(host: string): boolean {
  if (host === "localhost" || host === "::1" || host.startsWith("127.")) return true;
  return Object.values(networkInterfaces()).flat().some((address) => address?.address === host);
}

function readText(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}
