/** What one broker's process contributes to the Overview. It is plain data, so that a supervisor can pass it on. */
import type { Uuid } from "../../core/base/uuid.ts";
import { Turn } from "../../io/async/turn.ts";
import { reportOf } from "../../io/volume/report.ts";
import type { Broker } from "../../server/kafka/broker.ts";
import type { BusyTopic, Sample, VolumeRow } from "./browser/api.ts";

const TOPICS_PER_CLOCK_CHECK = 256;
const BUSY_TOPICS_MAX = 1_000;
const PROBLEMS_MAX = 50;
/** A reading that is older does not give a current rate. */
const READING_MS_MAX = 10_000;

export type Counts = Omit<BusyTopic, "name">;
const NOTHING: Counts = { messagesIn: 0, bytesIn: 0, bytesOut: 0 };

export interface ProcessUse {
  readonly cpuMs: number;
  readonly memoryBytes: number;
  readonly upMs: number;
}

export interface Storage {
  readonly freeBytes: number;
  readonly volumes: readonly VolumeRow[];
  /** Disk and log problems, which the cluster metadata does not show. */
  readonly problems: readonly { readonly topic: string | null; readonly reason: string }[];
  readonly problemsLeftOut: number;
}

export interface BrokerUsage extends Storage {
  /** Rates since the previous reading, or null if there is no recent one. */
  readonly load: (Omit<Sample, "time"> & { readonly busy: readonly BusyTopic[] }) | null;
}

/** Another broker of this machine. */
export interface Neighbour {
  readonly nodeId: number;
  /** Null if it is not running or does not respond. */
  readonly usage: BrokerUsage | null;
}

interface Reading {
  readonly atMs: number;
  readonly cpuMs: number;
  readonly counts: ReadonlyMap<Uuid, Counts>;
}

const readings = new WeakMap<Broker, Reading>();

export async function usageOf(broker: Broker, use: () => ProcessUse): Promise<BrokerUsage> {
  const { clock, connectionCount: connections, store } = broker;
  const last = readings.get(broker);
  const atMs = clock.monotonicMs();
  const turn = new Turn(clock);
  const seconds = (atMs - (last?.atMs ?? -Infinity)) / 1000;
  const counts = new Map<Uuid, Counts>();
  const busy: BusyTopic[] = [];
  let looked = 0;
  for (const { id, name } of store.image.topics()) {
    if (++looked % TOPICS_PER_CLOCK_CHECK === 0 && turn.isOver) await turn.next();
    const traffic: Counts = store.partitions.traffic.find(id) ?? NOTHING;
    if (bytesOf(traffic) === 0) continue;
    const now = countsBy((field) => traffic[field]);
    const before = last?.counts.get(id) ?? NOTHING;
    counts.set(id, now);
    if (bytesOf(now) > bytesOf(before)) busy.push({ name, ...countsBy((one) => (now[one] - before[one]) / seconds) });
  }
  const { cpuMs, memoryBytes } = use();
  readings.set(broker, { atMs, cpuMs, counts });
  if (last === undefined || atMs - last.atMs > READING_MS_MAX) return { ...storageOf(broker), load: null };
  const cpuPercent = (cpuMs - last.cpuMs) / seconds / 10;
  const busiest = busy.toSorted(byTraffic).slice(0, BUSY_TOPICS_MAX);
  return { ...storageOf(broker), load: { ...totalOf(busy), connections, memoryBytes, cpuPercent, busy: busiest } };
}

export function storageOf({ clock, store: { directories, disk, problems } }: Broker): Storage {
  const listed = problems.list(PROBLEMS_MAX);
  return {
    freeBytes: Math.min(...directories.map((each) => (each.disk.fault === null ? each.disk.freeBytes(each.dir) : 0))),
    volumes: directories
      .filter((each) => each.disk.fault === null)
      .map((each) => ({ dir: each.dir, ...reportOf(each.disk.volume.estimate, clock.monotonicMs()) })),
    problems: [...(disk.fault === null ? [] : [{ topic: null, reason: disk.fault.message }]), ...listed.problems],
    problemsLeftOut: listed.count - listed.problems.length,
  };
}

export function totalOf(all: readonly Counts[]): Counts {
  return countsBy((field) => all.reduce((sum, counts) => sum + counts[field], 0));
}

/** The busiest first. */
export function byTraffic(one: Counts, other: Counts): number {
  return bytesOf(other) - bytesOf(one);
}

function countsBy(of: (field: keyof Counts) => number): Counts {
  return { messagesIn: of("messagesIn"), bytesIn: of("bytesIn"), bytesOut: of("bytesOut") };
}

function bytesOf({ bytesIn, bytesOut }: Counts): number {
  return bytesIn + bytesOut;
}
