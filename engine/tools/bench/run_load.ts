import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { within } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import type { ConnectLoad } from "../../io/bun/load_socket.ts";
import { totalUsage } from "./machine_watch.ts";
import type { MachineUsage, MachineWatch, ProcessUsage } from "./machine_watch.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { EncodedBatch } from "./batch.ts";
import type { BenchTopics } from "./bench_topics.ts";
import { EndToEnd } from "./end_to_end.ts";
import type { FetchLane } from "./fetch_lane.ts";
import type { LaneSettings, Routed } from "./lanes.ts";
import { produceLanes, storedLanes, tailLanes } from "./lanes.ts";
import type { Check, LoadResult, TargetFacts, Usage } from "./load_result.ts";
import { Meter } from "./meter.ts";
import { Pacer } from "./pacer.ts";
import type { LoadPlan } from "./plan.ts";
import type { ProduceLane } from "./produce_lane.ts";

/** What a load needs of the world. */
export interface LoadWorld {
  readonly clock: Clock;
  readonly connect: ConnectLoad;
  readonly machine: MachineWatch;
  /** Ends a load before its time. */
  readonly interrupted: AbortSignal;
  /** Called a few times a second while a load runs. */
  readonly onSample: ((live: Live) => void) | null;
}

export interface Live {
  readonly phase: "warm-up" | "measuring";
  readonly meter: Meter;
  readonly elapsedMs: number;
}

export interface LoadTarget {
  /** Of the requests that its answers are understood in. */
  readonly versions: { readonly produce: number; readonly fetch: number };
  /** Records that all partitions hold by now; null: it cannot be asked. */
  readonly countStored: (() => Promise<number>) | null;
  readonly address: string;
  readonly topics: BenchTopics;
  readonly batch: EncodedBatch;
  /** For a fetch load: batches that every place holds. */
  readonly storedBatches: number;
  readonly pid: number | null;
  /** If present, usage is the sum over these processes. */
  readonly nodePids?: readonly number[] | undefined;
}

/** A broker that answers nothing for so long will not. */
const SILENCE_MS_MAX = 30_000;
/** A broker that has stored nothing new in so many looks has nothing left to store. */
const SETTLING_MS = 250;
const SETTLED_LOOKS = 8;
/** Open loop: so long after the window what was due in it is still sent. The rest is given up, and counts. */
const LATE_MS_MAX = 10_000;
const SAMPLES_WANTED = 60;
const SAMPLE_MS_MIN = 100;
const SAMPLE_MS_MAX = 1000;
/** Of all connections, so many are being opened at a time: more overflow a listener's queue. */
const CONNECTING_MAX = 32;

/**
 * One load: opens its connections, warms up, measures, lets everything be answered, and checks the count.
 * Rejects with ConnectionLost when a connection ends before its time; what the broker refuses stands
 * in `check`.
 */
export async function runLoad(plan: LoadPlan, target: LoadTarget, world: LoadWorld): Promise<LoadResult> {
  const load = new Load(plan, target, world);
  try {
    await load.open();
    await load.run();
    await load.drain();
    return await load.result();
  } finally {
    load.close();
  }
}

interface Edge {
  readonly own: number;
  readonly broker: ProcessUsage | null;
  readonly machine: MachineUsage | null;
}

class Load {
  readonly #plan: LoadPlan;
  readonly #target: LoadTarget;
  readonly #world: LoadWorld;
  readonly #meter: Meter;
  readonly #endToEnd: EndToEnd;
  readonly #producers: Routed<ProduceLane>[] = [];
  readonly #readers: Routed<FetchLane>[] = [];
  readonly #tails: Routed<FetchLane>[] = [];
  readonly #failed = Promise.withResolvers<never>();
  #budget: number;
  #wake: (() => void) | null = null;
  #progressAt: MonotonicMs;
  #edges: Edge[] = [];
  #isClosing = false;

  constructor(plan: LoadPlan, target: LoadTarget, world: LoadWorld) {
    this.#plan = plan;
    this.#target = target;
    this.#world = world;
    this.#meter = new Meter(plan.rate !== null);
    this.#endToEnd = new EndToEnd(this.#meter, target.topics.places.length, target.batch.records);
    const { recordsMax } = plan;
    this.#budget = recordsMax === null ? Infinity : Math.ceil(recordsMax / target.batch.records);
    this.#progressAt = world.clock.monotonicMs();
    this.#failed.promise.catch(() => {});
    const { interrupted } = world;
    const interrupt = (): void => this.#failed.reject(new UsageError("interrupted"));
    if (interrupted.aborted) interrupt();
    else interrupted.addEventListener("abort", interrupt, { once: true });
    this.#makeLanes();
  }

  #makeLanes(): void {
    const { topics, batch, storedBatches } = this.#target;
    const settings: LaneSettings = {
      plan: this.#plan,
      places: topics.places,
      batch,
      meter: this.#meter,
      clock: this.#world.clock,
      mayOffer: () => this.#budget > 0 && this.#budget-- > 0,
      onProgress: () => this.#progressed(),
      onEnded: (error) => this.#ended(error),
    };
    if (this.#plan.kind === "fetch") {
      this.#readers.push(...storedLanes(settings, this.#target.versions.fetch, storedBatches));
      return;
    }
    const withTails = this.#plan.consumers > 0;
    const endToEnd = withTails ? this.#endToEnd : null;
    this.#producers.push(...produceLanes(settings, this.#target.versions.produce, endToEnd));
    if (withTails) this.#tails.push(...tailLanes(settings, this.#target.versions.fetch, this.#endToEnd));
  }

  get #lanes(): Routed<ProduceLane | FetchLane>[] {
    return [...this.#producers, ...this.#readers, ...this.#tails];
  }

  async open(): Promise<void> {
    const waiting = [...this.#lanes];
    const openSome = async (): Promise<void> => {
      for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) await this.#open(next);
    };
    await Promise.all(Array.from({ length: CONNECTING_MAX }, openSome));
  }

  async #open({ lane, host, port }: Routed<ProduceLane | FetchLane>): Promise<void> {
    try {
      lane.start(await this.#world.connect(host, port, lane));
    } catch (error) {
      const advice = "give fewer --connections, or look whether the broker still runs";
      throw new ConnectionLost(`no connection to ${host}:${port}: ${advice}`, { cause: error });
    }
  }

  async run(): Promise<void> {
    const { clock } = this.#world;
    const { warmupMs, durationMs, recordsMax, rate } = this.#plan;
    for (const { lane } of this.#tails) lane.offerAll();
    for (const { lane } of this.#tails) lane.pump();
    const pacer = rate === null ? null :
      new Pacer(this.#producers.map(({ lane }) => lane), rate / this.#target.batch.records, clock);
    const sampleMs = Math.min(SAMPLE_MS_MAX, Math.max(SAMPLE_MS_MIN, durationMs / SAMPLES_WANTED));
    const startedAt = clock.monotonicMs();
    const cancels = [
      clock.every(sampleMs, () => this.#sample(startedAt)),
      clock.every(SAMPLE_MS_MAX, () => this.#watchSilence()),
    ];
    try {
      if (recordsMax !== null) this.#begin();
      this.#startLanes(pacer);
      if (recordsMax === null) {
        await this.#sleep(warmupMs);
        this.#begin();
        await this.#sleep(durationMs);
      } else {
        await this.#until(() => this.#budget <= 0 && this.#isDone);
      }
      this.#end();
    } finally {
      pacer?.stop();
      for (const cancel of cancels) cancel();
    }
  }

  #startLanes(pacer: Pacer | null): void {
    for (const { lane } of this.#readers) lane.offerAll();
    if (pacer === null) for (const { lane } of this.#producers) lane.offerAll();
    for (const { lane } of [...this.#producers, ...this.#readers]) lane.pump();
    pacer?.start();
  }

  /** Lets everything be answered, and consumers see what there is. */
  async drain(): Promise<void> {
    for (const { lane } of [...this.#producers, ...this.#readers]) lane.stop();
    const giveUp = (): void => {
      for (const { lane } of this.#producers) lane.giveUp();
      this.#wake?.();
    };
    const cancels = [
      this.#world.clock.after(LATE_MS_MAX, giveUp),
      this.#world.clock.every(SAMPLE_MS_MAX, () => this.#watchSilence()),
      this.#world.clock.after(SILENCE_MS_MAX, () => this.#failed.reject(this.#unseen())),
    ];
    try {
      await this.#until(() => this.#isDone);
    } finally {
      for (const cancel of cancels) cancel();
    }
  }

  #unseen(): ConnectionLost {
    const { firstProblem } = this.#meter;
    const why = firstProblem === null ? "" : `: ${firstProblem}`;
    const what = `${this.#endToEnd.unseen} acknowledged batches were not seen by a consumer${why}`;
    return new ConnectionLost(what);
  }

  /** Everything is answered, and consumers have seen it. */
  get #isDone(): boolean {
    return this.#isIdle && (this.#tails.length === 0 || this.#endToEnd.unseen === 0);
  }

  get #isIdle(): boolean {
    return this.#producers.every(({ lane }) => lane.isIdle) && this.#readers.every(({ lane }) => lane.isIdle);
  }

  #begin(): void {
    this.#edges = [this.#edge()];
    this.#meter.begin(this.#world.clock.monotonicMs());
  }

  #end(): void {
    this.#meter.end(this.#world.clock.monotonicMs());
    this.#edges.push(this.#edge());
  }

  #edge(): Edge {
    const { machine } = this.#world;
    const { pid, nodePids } = this.#target;
    return {
      own: machine.ownCpuSeconds(),
      broker: pid === null ? null : totalUsage(machine, nodePids ?? [pid]),
      machine: machine.machineUsage(),
    };
  }

  #sample(startedAt: MonotonicMs): void {
    const now = this.#world.clock.monotonicMs();
    this.#meter.sample(now);
    const phase = this.#meter.isMeasuring ? "measuring" : "warm-up";
    this.#world.onSample?.({ phase, meter: this.#meter, elapsedMs: now - startedAt });
  }

  #progressed(): void {
    this.#progressAt = this.#world.clock.monotonicMs();
    this.#wake?.();
  }

  #ended(cause: Error): void {
    if (this.#isClosing) return;
    const why = this.#meter.firstProblem ?? cause.message;
    const what = `a connection to ${this.#target.address} ended: ${why}`;
    this.#failed.reject(new ConnectionLost(what, { cause }));
  }

  #watchSilence(): void {
    if (this.#isIdle && this.#tails.length === 0) return;
    if (this.#world.clock.monotonicMs() - this.#progressAt < SILENCE_MS_MAX) return;
    const seconds = SILENCE_MS_MAX / 1000;
    this.#failed.reject(new ConnectionLost(`${this.#target.address} answered nothing for ${seconds} s`));
  }

  #sleep(ms: number): Promise<void> {
    return within(this.#world.clock, ms, this.#failed.promise);
  }

  async #until(holds: () => boolean): Promise<void> {
    while (!holds()) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#wake = resolve;
      await Promise.race([promise, this.#failed.promise]);
    }
    this.#wake = null;
  }

  async result(): Promise<LoadResult> {
    const meter = this.#meter;
    const { batch } = this.#target;
    return {
      plan: this.#plan,
      target: this.#facts(),
      batch: { records: batch.records, bytes: batch.bytes.length },
      seconds: meter.seconds,
      counted: meter.window,
      consumed: this.#tails.length > 0 ? meter.consumed : null,
      latency: this.#plan.acks === 0 ? null : meter.latency.summary(),
      endToEnd: meter.endToEnd.summary(),
      lateness: meter.lateness.summary(),
      usage: this.#usage(),
      check: await this.#check(),
      neverSent: meter.neverSent,
      samples: meter.samples,
    };
  }

  #facts(): TargetFacts {
    const { address, pid, topics } = this.#target;
    return {
      address,
      pid,
      commandLine: pid === null ? null : this.#world.machine.commandLine(pid),
      nodes: new Set(topics.places.map((place) => place.nodeId)).size,
      produceVersion: this.#target.versions.produce,
      fetchVersion: this.#target.versions.fetch,
      topicConfigs: topics.configs,
    };
  }

  #usage(): Usage {
    const [before, after] = this.#edges as [Edge, Edge];
    const between = (one: number | undefined, other: number | undefined): number | null =>
      one === undefined || other === undefined ? null : other - one;
    return {
      generatorCpuSeconds: after.own - before.own,
      brokerCpuSeconds: between(before.broker?.cpuSeconds, after.broker?.cpuSeconds),
      brokerResidentBytes: after.broker?.residentBytes ?? null,
      busySeconds: between(before.machine?.busySeconds, after.machine?.busySeconds),
      stealSeconds: between(before.machine?.stealSeconds, after.machine?.stealSeconds),
      processors: this.#world.machine.facts().processors,
    };
  }

  async #check(): Promise<Check> {
    const { sentRequests, answeredRequests, acknowledgedRequests, errors, firstProblem } = this.#meter;
    const { batch, countStored } = this.#target;
    const storedRecords = countStored === null ? 0 : await this.#storedRecords(countStored);
    const about = { sentRequests, answeredRequests, acknowledgedRequests, storedRecords, errors };
    if (errors > 0) return { ...about, problem: `${errors} errors, the first: ${firstProblem}` };
    if (this.#meter.window.requests === 0) {
      return { ...about, problem: "nothing was answered while it was measured: give a longer --duration" };
    }
    if (acknowledgedRequests !== sentRequests) {
      return { ...about, problem: `${sentRequests - acknowledgedRequests} requests were not acknowledged` };
    }
    const expected = sentRequests * batch.records;
    const isCounted = countStored !== null && this.#plan.kind !== "fetch";
    if (isCounted && storedRecords !== expected) {
      const done = this.#plan.acks === 0 ? "sent" : "acknowledged";
      return { ...about, problem: `${expected} records were ${done}, ${storedRecords} are there` };
    }
    return { ...about, problem: null };
  }

  /** Requests without answers may still be on their way: then until nothing more arrives. */
  async #storedRecords(countStored: () => Promise<number>): Promise<number> {
    const expected = this.#meter.sentRequests * this.#target.batch.records;
    let before = -1;
    for (let looks = 0; ; looks++) {
      const stored = await countStored();
      if (this.#plan.acks !== 0 || stored >= expected || looks === SETTLED_LOOKS) return stored;
      if (stored !== before) looks = 0;
      before = stored;
      await this.#sleep(SETTLING_MS);
    }
  }

  close(): void {
    this.#isClosing = true;
    for (const { lane } of this.#lanes) lane.close();
  }
}
