import type { Uuid } from "../../core/base/uuid.ts";
import type { Broker } from "../../server/kafka/broker.ts";
import { Turn } from "../../io/async/turn.ts";
import type { BusyTopic, Sample } from "./browser/api.ts";

const SAMPLES_MAX = 900;
const TOPICS_PER_CLOCK_CHECK = 256;

type Counts = Omit<BusyTopic, "name">;
const NOTHING: Counts = { messagesIn: 0, bytesIn: 0, bytesOut: 0 };

export interface ProcessUse {
  readonly cpuMs: number;
  readonly memoryBytes: number;
  readonly upMs: number;
}

/** Samples this node's metrics for the charts. The owner calls `beat` every second while the web UI is in use. */
export class Pulse {
  readonly use: () => ProcessUse;
  samples: Sample[] = [];
  /** Topics with traffic in the last second, the busiest first. */
  busy: readonly BusyTopic[] = [];
  readonly #broker: Broker;
  #last: { readonly atMs: number; readonly cpuMs: number; readonly counts: Map<Uuid, Counts> } | null = null;
  #isBeating = false;

  constructor(broker: Broker, use: () => ProcessUse) {
    this.#broker = broker;
    this.use = use;
  }

  forget(): void {
    this.samples = [];
    this.busy = [];
    this.#last = null;
  }

  async beat(): Promise<void> {
    if (this.#isBeating) return;
    this.#isBeating = true;
    const { clock, connectionCount: connections, store } = this.#broker;
    const [last, atMs, turn] = [this.#last, clock.monotonicMs(), new Turn(clock)];
    const seconds = (atMs - (last?.atMs ?? -Infinity)) / 1000;
    const counts = new Map<Uuid, Counts>();
    const busy: BusyTopic[] = [];
    let looked = 0;
    for (const { id, name } of store.image.topics()) {
      if (++looked % TOPICS_PER_CLOCK_CHECK === 0 && turn.isOver) await turn.next();
      const now: Counts = store.partitions.traffic.find(id) ?? NOTHING;
      const before = last?.counts.get(id) ?? NOTHING;
      if (bytesOf(now) > 0)
        counts.set(
          id,
          countsBy((field) => now[field]),
        );
      if (bytesOf(now) <= bytesOf(before)) continue;
      busy.push({ name, ...countsBy((field) => (now[field] - before[field]) / seconds) });
    }
    const { cpuMs, memoryBytes } = this.use();
    this.#last = { atMs, cpuMs, counts };
    this.#isBeating = false;
    if (last === null) return;
    this.busy = busy.sort((one, other) => bytesOf(other) - bytesOf(one));
    const total = countsBy((field) => Math.round(busy.reduce((sum, topic) => sum + topic[field], 0)));
    const cpuPercent = Math.round((cpuMs - last.cpuMs) / seconds) / 10;
    this.samples.push({ time: clock.wallMs(), ...total, connections, memoryBytes, cpuPercent });
    if (this.samples.length > SAMPLES_MAX) this.samples.shift();
  }
}

function countsBy(of: (field: keyof Counts) => number): Counts {
  return { messagesIn: of("messagesIn"), bytesIn: of("bytesIn"), bytesOut: of("bytesOut") };
}

function bytesOf({ bytesIn, bytesOut }: Counts): number {
  return bytesIn + bytesOut;
}
