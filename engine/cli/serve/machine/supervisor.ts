import { ConnectionLost } from "../../../cluster/client/connection_lost.ts";
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import { formatHostAndPort } from "../../../core/config/listener.ts";
import { FIRST_SLOT } from "../../../core/config/machine_config.ts";
import { DiskFault, KafkaError, UsageError } from "../../../core/model/errors.ts";
import type { Problem } from "../../../core/model/problem.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import { spawnSelf } from "../../../io/bun/programs.ts";
import { keepingAlive } from "../../../io/keep_alive.ts";
import type { Platform } from "../../../io/platform.ts";
import { setLocalRoutes } from "../../../io/runtime/local_routes.ts";
import { systemDisk } from "../../../io/system/disk_system.ts";
import { findMetadataDir } from "../../../tools/salvage/directory_problems.ts";
import { imageIn } from "../../../tools/salvage/stored_image.ts";
import type { Terminal } from "../../../tools/shell/command.ts";
import { isForPeople } from "../../../tools/shell/process.ts";
import { Signals } from "../../../tools/shell/signals.ts";
import { bytesText, counted } from "../../../tools/shell/units.ts";
import { AgeStamps } from "../../data/directory_ages.ts";
import { announce } from "../ready_lines.ts";
import { serveStatus } from "../serve_health.ts";
import type { HttpEndpoint } from "../serve_health.ts";
import { statusAccess } from "../status_access.ts";
import { Assignments } from "./assignments.ts";
import type { MachineSettings } from "./assignments.ts";
import type * as CountChanges from "./count_change.ts";
import { MachineStatus, nameOf, neighboursOf } from "./machine_status.ts";
import type { Machine } from "./machine_status.ts";
import { SUPERVISED_VARIABLE } from "./messages.ts";
import type { FirstPlace } from "./messages.ts";
import { SupervisedBroker, withStepAdvice } from "./supervised_broker.ts";

const RETRY_MS_MIN = 1_000;
const RETRY_MS_MAX = 10_000;
/** How long a broker may take to see that it is unregistered, or that its last replica has moved. */
const REMOVAL_MS_MAX = 60_000;
const METADATA_MS = 500;
/** Snapshots of a running machine that are further apart than this are seen to differ. */
const STAMP_MS = 30_000;
const FIRST_SPREAD_MS_MAX = 5_000;
/** Time for the last lines to reach standard error. */
const EXIT_MS = 200;

export interface SupervisorOptions extends MachineSettings {
  readonly places: readonly HttpEndpoint[];
  /** Checks and formats the first broker's data directories. */
  readonly prepare: () => void;
  readonly platform: Platform;
  readonly terminal: Terminal;
}

/** `serve --brokers`. Resolves to the exit code. Rejects with UsageError if the service cannot start. */
export async function supervise(options: SupervisorOptions): Promise<number> {
  const { places, platform } = options;
  const supervisor = new Supervisor(options);
  const status = new MachineStatus(supervisor, platform.clock);
  const http = serveStatus(places, platform.netOf("broker"), status, statusAccess(options.node.config));
  try {
    options.prepare();
    return await keepingAlive(supervisor.run(new Signals(platform.clock).first));
  } finally {
    http.stop();
    // The timer fires only if something keeps the process alive, as the retries of an interrupted removal do.
    platform.clock.after(EXIT_MS, () => process.exit());
  }
}

/**
 * Supervisor: runs a machine's brokers as one service.
 *
 *   start   the first -> once it knows its addresses, those that have data -> the new ones, one by one -> ready line
 *   serve   restart what fails; spread the replicas over new brokers; drain and delete surplus brokers
 *   stop    the further brokers -> the first, which may be their only controller
 *
 * Invariants:
 *  S1  every broker that has data runs, whatever the count, until the cluster has removed it
 *  S2  a directory is deleted only after its broker has seen its own removal, with no replica assigned to it
 */
class Supervisor implements Machine {
  brokers: readonly SupervisedBroker[];
  phase: Machine["phase"] = "starting";
  problems: readonly Problem[] = [];
  readonly #options: SupervisorOptions;
  readonly #assignments: Assignments;
  readonly #lifetime: Lifetime;
  readonly #ages: AgeStamps;
  #isStampDue = false;
  readonly #placed = Promise.withResolvers<FirstPlace>();
  #place: FirstPlace | null = null;

  constructor(options: SupervisorOptions) {
    const { log, machine, platform } = options;
    this.#options = options;
    this.#assignments = new Assignments(options, options.places);
    this.#lifetime = new Lifetime(platform.clock);
    this.#ages = new AgeStamps(platform.clock);
    this.brokers = machine.slots.map((slot) => {
      const broker: SupervisedBroker = new SupervisedBroker({
        slot,
        storedNodeId: machine.files.nodeIdOf(slot),
        clock: platform.clock,
        logger: log.logger,
        spawn: (onMessage) => spawnSelf(["serve"], { ...process.env, [SUPERVISED_VARIABLE]: String(slot) }, onMessage),
        assignment: () =>
          slot === FIRST_SLOT ? this.#assignments.first(broker) : this.#assignments.further(slot, this.#place!),
        retriesFirstStart: slot > FIRST_SLOT && !machine.added.includes(slot),
        neighbours: () => neighboursOf(broker, this.brokers, platform.clock),
        shed: () => void this.#stampAfterMove(),
        ...(slot === FIRST_SLOT && { placed: (place) => this.#setPlace(place) }),
      });
      return broker;
    });
  }

  async run(signalled: Promise<string>): Promise<number> {
    let signal = "SIGTERM";
    try {
      signal = await Promise.race([signalled, this.#serve().then(() => signal)]);
    } catch (error) {
      await this.#stop(signal);
      // The first broker's lock is the evidence that no other supervisor works in this directory.
      if (this.brokers[0]!.serving !== null) this.#tidy();
      throw error;
    }
    return (await this.#stop(signal)) ? 0 : 1;
  }

  /** The place changes when a single node becomes a cluster, and opens its controller's port. */
  #setPlace(place: FirstPlace): void {
    this.#place = place;
    const routes = this.#assignments.routes(place);
    setLocalRoutes(routes);
    for (const broker of this.brokers) broker.setRoutes(routes);
    this.#placed.resolve(place);
  }

  /** Resolves when the cluster has removed every broker. */
  async #serve(): Promise<void> {
    const { added, files } = this.#options.machine;
    const disk = systemDisk({ readOnly: true });
    const isNew = added.length > 0 && findMetadataDir(disk, files.dirsOf(FIRST_SLOT)) === null;
    await this.#start();
    if (this.#lifetime.isStopped) return;
    this.phase = "serving";
    const applied = this.#applyCount();
    // A new machine has nothing to copy, and its first spread would undo the assignments of the first clients.
    if (isNew) await this.#lifetime.within(FIRST_SPREAD_MS_MAX, applied);
    if (!this.#lifetime.isStopped) this.#announce();
    await applied;
    await Promise.all(this.brokers.map((broker) => broker.ended));
  }

  async #start(): Promise<void> {
    const { added, count, files, slots } = this.#options.machine;
    const [first, ...further] = this.brokers as [SupervisedBroker, ...SupervisedBroker[]];
    const image = added.length === 0 ? null : imageIn(systemDisk({ readOnly: true }), files.dirsOf(FIRST_SLOT));
    const firstStarted = this.#require(first);
    await Promise.race([this.#placed.promise, firstStarted]);
    if (this.#lifetime.isStopped) return;
    this.#assignments.check(this.#place!);
    const releasePorts = this.#reserveAdded(image);
    const { controller } = this.#place!;
    const returning = further
      .filter(({ slot }) => !added.includes(slot))
      .map(async (broker) => {
        // After a restore or a move, only the first broker knows where the controllers are now.
        const isMoved = controller !== null && !files.remembers(broker.slot, controller);
        if (!isMoved || (await first.attempted)) await broker.start();
      });
    await firstStarted;
    if (this.#lifetime.isStopped) return;
    if (files.hasRemovals) this.#tidy();
    this.#lifetime.onStop(this.#options.platform.clock.every(STAMP_MS, () => void this.#stampAges()));
    // Also for a lower count: if the operator takes that back, the replicas have to return.
    if (added.length > 0 || slots.length > count) files.beginSpread();
    // In order, so that their IDs ascend with their slots.
    for (const broker of further.filter(({ slot }) => added.includes(slot))) {
      releasePorts.get(broker.slot)!();
      await this.#require(broker);
    }
    await Promise.all(returning);
    await this.#stampAges();
  }

  /** Throws UsageError unless all new brokers can start. Returns, by slot, how to release the ports held for them. */
  #reserveAdded(image: MetadataImage | null): Map<number, () => void> {
    const { machine, platform } = this.#options;
    const reserve = (slot: number): (() => void) => {
      try {
        const held = this.#assignments.reserve(slot, this.#place!, image, platform.netOf("broker"));
        const release = (): void => held.splice(0).forEach((listener) => listener.stop());
        this.#lifetime.onStop(release);
        return release;
      } catch (error) {
        if (!isForPeople(error)) throw error;
        throw new UsageError(`broker ${slot} cannot start: ${withStepAdvice(error.message)}`, { cause: error });
      }
    };
    return new Map(machine.added.map((slot) => [slot, reserve(slot)]));
  }

  /** From now on, an earlier copy of the replica's new broker lacks all of its records. */
  async #stampAfterMove(): Promise<void> {
    if (this.#isStampDue) return;
    this.#isStampDue = true;
    await this.#ages.advance([]);
    this.#isStampDue = false;
    if (this.#lifetime.isStopped) return;
    await this.#stampAges();
    this.#options.log.logger.debug("the directories are stamped after a move");
  }

  #stampAges(brokers = this.brokers.filter(({ state }) => state === "serving")): Promise<void> {
    const dirs = brokers.flatMap(({ slot }) => this.#options.machine.files.dirsOf(slot));
    return brokers.length < 2 ? Promise.resolve() : this.#ages.advance(dirs);
  }

  async #require(broker: SupervisedBroker): Promise<void> {
    if ((await broker.start()) || broker.isRetried || this.#lifetime.isStopped) return;
    const reason = broker.failure ?? "it stopped before it was ready";
    throw new UsageError(broker.slot === FIRST_SLOT ? reason : `${nameOf(broker)} cannot start: ${reason}`);
  }

  #announce(): void {
    const { log, machine, terminal } = this.#options;
    const lines = this.brokers.map(({ failure, serving, slot }) => {
      if (serving === null) return `broker ${slot}: down, and is restarted: ${failure}\n`;
      const { addresses, budgetBytes, dirs, nodeId, processors } = serving;
      const share = `memory budget ${bytesText(budgetBytes)}, threads for ${counted(processors, "CPU")}`;
      const fate = slot > machine.count ? "; it is being drained" : "";
      return `broker ${slot}: node ${nodeId} on ${addresses.join(", ")}, data in ${dirs.join(", ")}, ${share}${fate}\n`;
    });
    const ids = this.brokers.flatMap(({ nodeId }) => nodeId ?? []);
    announce(this.brokers[0]!.serving!.text + lines.join(""), `brokers ${ids.join(", ")}`, terminal, log.logger);
  }

  /** Retries until the replicas are where the count wants them. All brokers serve meanwhile. */
  async #applyCount(): Promise<void> {
    const { log, machine } = this.#options;
    const isDue = (): boolean =>
      this.brokers.some(({ slot, state }) => slot <= machine.count && state !== "removed") &&
      (machine.files.isSpreadPending || this.brokers.some(({ slot }) => slot > machine.count));
    for (let waitMs = RETRY_MS_MIN, told = ""; !this.#lifetime.isStopped && isDue();) {
      try {
        this.#pending("its replicas are moving");
        await this.#changeCount();
        if (!isDue()) log.logger.info("the replicas are in place", { brokers: machine.count });
      } catch (error) {
        if (![UsageError, KafkaError, ConnectionLost, DiskFault].some((kind) => error instanceof kind)) throw error;
        const reason = this.#pending((error as Error).message);
        if (reason !== told && !this.#lifetime.isStopped) log.logger.warn((told = reason));
        await this.#lifetime.sleep(waitMs);
        waitMs = Math.min(2 * waitMs, RETRY_MS_MAX);
      }
    }
    this.problems = [];
  }

  #pending(why: string): string {
    const { count } = this.#options.machine;
    const surplus = this.brokers.filter(({ slot }) => slot > count);
    const ids = surplus.flatMap(({ nodeId }) => nodeId ?? []).join(" ");
    const reason =
      surplus.length === 0
        ? `this machine's ${count} brokers do not share the load yet: ${why}`
        : `the surplus brokers serve until \`millrace cluster remove ${ids}\` succeeds, which is retried: ${why}`;
    this.problems = [{ kind: "broker_count_pending", reason }];
    return reason;
  }

  async #changeCount(): Promise<void> {
    const { log, machine, platform } = this.#options;
    await this.#deleteRemoved();
    const members = this.brokers.filter(({ state }) => state !== "removed");
    const absent = members.find(({ state }) => state !== "serving");
    if (absent !== undefined) throw new UsageError(`${nameOf(absent)} is not in service`);
    const surplus = members.filter(({ slot }) => slot > machine.count);
    const idsOf = (some: readonly SupervisedBroker[]): number[] => some.map(({ nodeId }) => nodeId!);
    const { host, port } = this.#assignments.firstAddress(this.#place!);
    const { changeCount } = require("./count_change.ts") as typeof CountChanges;
    await changeCount({
      server: formatHostAndPort(host, port),
      config: this.#assignments.clientConfig(this.#place!),
      kept: idsOf(members.filter((broker) => !surplus.includes(broker))),
      surplus: idsOf(surplus),
      surplusReplicas: () => this.#replicasOn(surplus),
      lifetime: this.#lifetime,
      clock: platform.clock,
      logger: log.logger,
    });
    await this.#lifetime.within(REMOVAL_MS_MAX, Promise.all(surplus.map((broker) => broker.ended)));
    await this.#deleteRemoved();
    if (this.brokers.every(({ slot }) => slot <= machine.count)) machine.files.endSpread();
  }

  async #replicasOn(brokers: readonly SupervisedBroker[]): Promise<number> {
    await this.#lifetime.sleep(METADATA_MS);
    let total = 0;
    for (const broker of brokers) {
      const count = await this.#lifetime.within(REMOVAL_MS_MAX, broker.ask("replicas"));
      if (typeof count !== "number") throw new UsageError(`${nameOf(broker)} is not in service`);
      total += count;
    }
    return total;
  }

  /** S1 and S2. A topic can be created between a broker's last move and its removal. */
  async #deleteRemoved(): Promise<void> {
    const { log, machine } = this.#options;
    for (const broker of this.brokers.filter(({ slot, state }) => slot > machine.count && state === "removed")) {
      if (broker.replicasLeft !== 0) {
        await broker.start();
        continue;
      }
      // A stamp that is under way would land in the emptied directory.
      await this.#ages.advance([]);
      machine.files.remove(broker.slot);
      this.#tidy();
      this.brokers = this.brokers.filter((each) => each !== broker);
      const fields = { slot: broker.slot, nodeId: broker.nodeId };
      log.logger.info("a surplus broker is removed, and its directory deleted", fields);
    }
  }

  #tidy(): void {
    const { log, machine } = this.#options;
    for (const warning of machine.files.tidy()) log.logger.warn(warning);
  }

  /** Resolves to whether every broker has shut down cleanly. */
  async #stop(signal: string): Promise<boolean> {
    this.phase = "stopping";
    this.#lifetime.stop();
    for (const broker of this.brokers) broker.stopRestarting();
    const [first, ...further] = this.brokers;
    const serving = this.brokers.filter(({ state }) => state === "serving");
    const results = await Promise.all(further.map((broker) => broker.stop(signal)));
    // While the first broker still holds the machine's lock.
    await this.#stampAges(serving);
    results.push(await first!.stop(signal));
    for (const { failure, serving, slot } of this.brokers) {
      if (failure === null || serving === null) continue;
      this.#options.log.logger.error("a broker did not shut down cleanly", { slot, reason: failure });
    }
    return results.every(Boolean);
  }
}
