/** A machine of a simulated cluster: its disks, one process at a time, and fault injection for both. */
import type { Broker } from "../../engine/server/kafka/broker.ts";
import { SimulatedDisk } from "../support/simulated/disk_simulated.ts";
import type { CrashChoice } from "../support/simulated/disk_simulated_tree.ts";
import { SILENT_LOGGER } from "../../engine/io/logger.ts";
import type { Logger } from "../../engine/io/logger.ts";
import { NetError } from "../../engine/io/net.ts";
import type { Net, SocketHandler } from "../../engine/io/net.ts";
import { PendingSyncs } from "../../engine/io/pending_syncs.ts";
import { Volume } from "../../engine/io/volume/volume.ts";
import type { VolumeWork } from "../../engine/io/volume/volume.ts";
import { SimulatedClock } from "../support/simulated/time_simulated.ts";
import { CLEAN_SHUTDOWN_FILE } from "../../engine/storage/directory/clean_shutdown.ts";
import type { ClusterMember } from "../../engine/cluster/member/cluster_member.ts";
import type { Store } from "../../engine/cluster/store/store.ts";
import type { Dialer } from "../../engine/io/tcp_stream.ts";
import type { Chance } from "../support/chance.ts";
import { DATA_DIR, NOW } from "../support/log_harness.ts";
import { InjectedErrors } from "./injected_errors.ts";
import { NodeWatch } from "./node_watch.ts";
import { ThrottledVolume } from "./throttled_volume.ts";
import { SimulatedCodecs } from "./world.ts";
import type { SeededRandom, World } from "./world.ts";
import { checkErrors } from "../support/check_errors.ts";
import { SECOND_DIR } from "./cluster.ts";

/** A one-way link between two hosts. */
export type Way = readonly [from: string, to: string];

export interface MachineOptions {
  /** The maximum fsync latency. 0 makes fsyncs instant. */
  readonly syncMsMax?: number;
  /** Threads verify requests and frames, and the network reuses its receive buffers. */
  readonly hasSpareCores?: boolean;
  readonly logger?: (name: string) => Logger;
}

/** One process. Its code may still run after it is killed, but has no outside effect. */
export interface Life {
  readonly parts: {
    readonly clock: SimulatedClock;
    readonly random: SeededRandom;
    readonly codecs: SimulatedCodecs;
    readonly logger: Logger;
  };
  readonly isAlive: () => boolean;
  /** Returns the network as seen from one of the machine's hosts. */
  readonly at: (host: string) => Net & Dialer;
}

export abstract class Machine {
  readonly id: number;
  readonly name: string;
  /** Its addresses; the first is its name. */
  readonly hosts: readonly string[];
  disk: SimulatedDisk;
  /** Holds the second data directory. */
  secondDisk: SimulatedDisk | null = null;
  store: Store | null = null;
  broker: Broker | null = null;
  member: ClusterMember | null = null;
  readonly watch = new NodeWatch();
  readonly injected = new InjectedErrors();
  /** Called when the process ends, in whatever way. */
  onEnd: () => void = () => {};
  protected readonly world: World;
  readonly #options: MachineOptions;
  readonly #device: SeededRandom;
  #clock: SimulatedClock | null = null;
  readonly #diskCalls = new Set<{ readonly kind: string }>();
  #starts = 0;
  #clockErrorMs = 0;
  #stalledUntilMs = 0;
  #hungUntilMs = 0;
  #exhaustedUntilMs = 0;
  #slowSyncMs = 0;
  #syncsEndMs = 0;
  #throttled: ThrottledVolume | null = null;

  constructor(world: World, id: number, hosts: readonly string[], options: MachineOptions) {
    this.world = world;
    this.id = id;
    this.name = hosts[0]!;
    this.hosts = hosts;
    this.#options = options;
    this.#device = world.random(`disk ${id}`);
    this.disk = this.newDisk();
    if (options.hasSpareCores === true) world.network.reusesBuffers = true;
  }

  /** Resolves when the node is ready. */
  abstract start(): Promise<void>;

  /** Performs a controlled shutdown, in which other nodes take over first. */
  abstract stop(): Promise<void>;

  get isRunning(): boolean {
    return this.broker !== null;
  }

  /** Whether the process is running or starting. */
  get isUp(): boolean {
    return this.#clock !== null;
  }

  /** Kills the process. The operating system keeps running. */
  kill(): void {
    this.disk = this.disk.kill();
    this.secondDisk = this.secondDisk?.kill() ?? null;
    for (const host of this.hosts) this.world.network.kill(host);
    this.gone();
  }

  /** Simulates a power loss, which may lose any data that was not fsynced. */
  powerOff(chance: Chance): void {
    const half = () => chance.is(0.5);
    const choice: CrashChoice = { sector: () => chance.one(SECTOR_FATES), size: half, name: half };
    this.disk = this.disk.crash(choice);
    this.secondDisk = this.secondDisk?.crash(choice) ?? null;
    for (const host of this.hosts) this.world.network.powerOff(host);
    this.gone();
  }

  powerOn(): void {
    for (const host of this.hosts) this.world.network.powerOn(host);
  }

  /** Suspends the process like SIGSTOP. The operating system still accepts connections. */
  freeze(ms: number): void {
    this.#clock?.freeze(ms);
    this.watch.frozen(this.world.time.nowMs + ms);
    for (const host of this.hosts) this.world.network.freeze(host, ms);
  }

  /** Blocks fsyncs for `ms`. With "everything", all calls on I/O threads block too. */
  stallDisk(ms: number, what: "syncs" | "everything" = "syncs"): void {
    this.#stalledUntilMs = this.world.time.nowMs + ms;
    if (what === "everything") this.#hungUntilMs = this.#stalledUntilMs;
  }

  /** Each fsync takes `ms`, one after another, as on a volume that has used up its IOPS. 0 lifts the limit. */
  slowDisk(ms: number): void {
    this.#slowSyncMs = ms;
  }

  /** From now on the machine's disks share a volume of this bandwidth, and the first one's estimate sees their fsyncs. */
  throttleVolume(bytesPerSecond: number): void {
    this.#throttled ??= new ThrottledVolume(() => this.world.time.nowMs);
    this.#throttled.limit(bytesPerSecond);
  }

  /** The limit outlasts restarts. Infinity lifts it. */
  limitDisk(capacityBytes: number): void {
    this.disk.capacityBytes = capacityBytes;
    this.injected.inject("ENOSPC", capacityBytes === Infinity ? this.world.time.nowMs : Infinity);
  }

  /** New inbound and outbound connections get no file descriptor for `ms`. */
  exhaustDescriptors(ms: number): void {
    this.#exhaustedUntilMs = this.world.time.nowMs + ms;
    this.injected.inject("EMFILE", this.#exhaustedUntilMs);
  }

  /** Also denies the current process descriptors for files, as if it had no idle ones to close. */
  exhaustAllDescriptors(ms: number): void {
    this.exhaustDescriptors(ms);
    if (this.isUp) this.disk.lacksDescriptors = () => this.world.time.nowMs < this.#exhaustedUntilMs;
  }

  /** Offsets the machine's wall clock by `ms`, also for later processes. */
  jumpClock(ms: number): void {
    this.#clockErrorMs = ms;
    if (this.#clock !== null) this.#clock.wallAtStartMs = NOW + ms;
  }

  /** What `millrace check` would report now. It reads copies of the devices, without the page cache. */
  checkErrors(dir = DATA_DIR): string[] {
    const second = this.secondDisk === null ? [] : checkErrors([SECOND_DIR], this.secondDisk.crash(WRITTEN_BACK));
    return [...checkErrors([dir], this.disk.crash(WRITTEN_BACK)), ...second].map((line) => `${this.name} ${line}`);
  }

  /** A node may stop while its disk hangs, so the calls to a stalled disk are not listed. */
  protected pendingDiskCalls(): string[] {
    return this.world.time.nowMs <= this.#stalledUntilMs ? [] : [...this.#diskCalls].map(({ kind }) => kind);
  }

  protected newDisk(): SimulatedDisk {
    return new SimulatedDisk({
      whileSyncing: (work) => this.#syncing(work),
      isLimited: () => this.#throttled !== null,
    });
  }

  protected begin(): Life {
    this.injected.processStarts(this.world.time.nowMs);
    if (!this.disk.exists(`${DATA_DIR}/${CLEAN_SHUTDOWN_FILE}`)) this.watch.forgetEnds();
    // A process may stop while its fsyncs hang. They never complete, and the next process must not inherit them.
    for (const disk of [this.disk, this.secondDisk]) if (disk !== null) disk.pendingSyncs = new PendingSyncs();
    for (const disk of [this.disk, this.secondDisk]) {
      if (disk === null) continue;
      disk.leaveThreads();
      disk.whileWorking = () => this.#working();
    }
    const clock = (this.#clock = new SimulatedClock(this.world.time, NOW + this.#clockErrorMs));
    this.disk.volume = new Volume(() => clock.monotonicMs());
    if (this.#options.hasSpareCores === true) {
      for (const disk of [this.disk, this.secondDisk])
        if (disk !== null) disk.whileScanning = () => this.#scanning(clock);
    }
    const random = this.world.random(`${this.name} ${this.#starts++}`);
    const logger = this.#options.logger?.(this.name) ?? SILENT_LOGGER;
    return {
      parts: { clock, random, logger, codecs: new SimulatedCodecs() },
      isAlive: () => this.#clock === clock,
      at: (host) => this.#netOf(host, clock),
    };
  }

  protected gone(): void {
    this.onEnd();
    this.#clock?.stop();
    this.#clock = null;
    this.#diskCalls.clear();
    this.watch.ended();
    this.member?.stop();
    this.store = this.broker = this.member = null;
  }

  #netOf(host: string, clock: SimulatedClock): Net & Dialer {
    const net = this.world.network.host(host, clock);
    const isExhausted = () => this.world.time.nowMs < this.#exhaustedUntilMs;
    return {
      ...net,
      connect: (...to) =>
        isExhausted() ? Promise.reject(new NetError("EMFILE", "too many open files")) : net.connect(...to),
      listen: (options) => {
        if (this.#clock !== clock) return { host, port: options.port, stop() {} };
        return net.listen({
          ...options,
          accept: (socket) => (isExhausted() ? null : this.#watched(host, options.accept(socket))),
        });
      },
    };
  }

  /** Tracks the broker's connections, but not the controller's. */
  #watched(host: string, handler: SocketHandler | null): SocketHandler | null {
    if (handler === null || !host.startsWith("n")) return handler;
    const onClose = handler.onClose.bind(handler);
    this.watch.accepted(handler);
    handler.onClose = () => {
      this.watch.closed(handler);
      onClose();
    };
    return handler;
  }

  /** Simulates the latency of an I/O thread, usually less than that of an fsync. A third of the calls run inline. */
  #working(): Promise<void> | null {
    const stalledMs = this.#hungUntilMs - this.world.time.nowMs;
    const roll = this.#device.below(30);
    if (stalledMs <= 0 && roll < 10) return null;
    const usualMs = roll === 29 ? (this.#options.syncMsMax ?? 0) : 0.05;
    return this.#diskCall("a call on an I/O thread", Math.max(usualMs, stalledMs));
  }

  /** Scans end in any order, and a few wait behind another thread's work. */
  #scanning(clock: SimulatedClock): Promise<void> {
    const roll = this.#device.below(30);
    return new Promise((resolve) => clock.after(roll === 0 ? 20 : roll / 100, resolve));
  }

  #syncing(work: VolumeWork): Promise<void> | null {
    const usualMs = ((this.#options.syncMsMax ?? 0) * (1 + this.#device.below(100))) / 100;
    const { nowMs } = this.world.time;
    if (this.#slowSyncMs > 0) this.#syncsEndMs = Math.max(this.#syncsEndMs, nowMs) + this.#slowSyncMs;
    const delayMs = Math.max(0, this.#stalledUntilMs - nowMs, this.#syncsEndMs - nowMs);
    if (this.#throttled !== null) return this.#syncOn(this.#throttled, work, delayMs);
    const ms = Math.max(usualMs, delayMs);
    return ms === 0 ? null : this.#diskCall("an fsync", ms);
  }

  async #syncOn(throttled: ThrottledVolume, work: VolumeWork, delayMs: number): Promise<void> {
    const { volume } = this.disk;
    const beganMs = volume.begin(work);
    if (delayMs > 0) await this.#diskCall("an fsync", delayMs);
    const nextWaitMs = throttled.begin(work);
    for (let ms = nextWaitMs(); ms > 0; ms = nextWaitMs()) await this.#diskCall("an fsync", ms);
    volume.end(beganMs, work);
  }

  #diskCall(kind: string, ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (this.#clock === null) return;
      const call = { kind };
      this.#diskCalls.add(call);
      this.#clock.after(ms, () => {
        this.#diskCalls.delete(call);
        resolve();
      });
    });
  }
}

/** Loses only the pages that a failed fsync has left clean. */
const WRITTEN_BACK: CrashChoice = { sector: () => true, size: () => true, name: () => true };

/** After a power loss, a sector is written, unwritten or torn. */
const SECTOR_FATES = [true, true, true, true, false, false, false, "garbage"] as const;
