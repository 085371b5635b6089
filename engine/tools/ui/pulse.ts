import type { Broker } from "../../server/kafka/broker.ts";
import { byTraffic, totalOf, usageOf } from "./broker_usage.ts";
import type { Neighbour, ProcessUse } from "./broker_usage.ts";
import type { BusyTopic, Sample } from "./browser/api.ts";

const SAMPLES_MAX = 900;

/** What the web UI learns from the program that serves it. */
export interface Host {
  use(): ProcessUse;
  /** Absent if this is the only broker of its service. It resolves within a bounded time. */
  readonly neighbours?: (() => Promise<readonly Neighbour[]>) | undefined;
}

/** Samples this machine's brokers for the charts. The owner calls `beat` every second while the web UI is in use. */
export class Pulse {
  readonly host: Host;
  samples: Sample[] = [];
  /** Topics with traffic in the last second, the busiest first. Null until that is measured. */
  busy: readonly BusyTopic[] | null = null;
  readonly #broker: Broker;
  #neighbours: readonly Neighbour[] | null = null;
  #beating: Promise<void> | null = null;

  constructor(broker: Broker, host: Host) {
    this.#broker = broker;
    this.host = host;
  }

  forget(): void {
    this.samples = [];
    this.busy = null;
    this.#neighbours = null;
  }

  /** The other brokers of this machine, as of the last beat. */
  async neighbours(): Promise<readonly Neighbour[]> {
    if (this.host.neighbours !== undefined && this.#neighbours === null) await this.beat();
    return this.#neighbours ?? [];
  }

  beat(): Promise<void> {
    return (this.#beating ??= this.#sample().finally(() => (this.#beating = null)));
  }

  async #sample(): Promise<void> {
    const [own, neighbours = []] = await Promise.all([usageOf(this.#broker, this.host.use), this.host.neighbours?.()]);
    this.#neighbours = neighbours;
    const usages = [own, ...neighbours.flatMap(({ usage }) => usage ?? [])];
    const loads = usages.flatMap(({ load }) => load ?? []);
    if (loads.length < usages.length) return;
    const byName = Map.groupBy(
      loads.flatMap(({ busy }) => busy),
      ({ name }) => name,
    );
    this.busy = Array.from(byName, ([name, parts]) => ({ name, ...totalOf(parts) })).sort(byTraffic);
    const sum = (field: Exclude<keyof Sample, "time">, steps: number = 1): number =>
      Math.round(loads.reduce((total, load) => total + load[field], 0) * steps) / steps;
    this.samples.push({
      time: this.#broker.clock.wallMs(),
      messagesIn: sum("messagesIn"),
      bytesIn: sum("bytesIn"),
      bytesOut: sum("bytesOut"),
      connections: sum("connections"),
      memoryBytes: sum("memoryBytes"),
      cpuPercent: sum("cpuPercent", 10),
    });
    if (this.samples.length > SAMPLES_MAX) this.samples.shift();
  }
}
