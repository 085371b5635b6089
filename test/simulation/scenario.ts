/**
 * A seeded simulation in which clients keep working while nodes crash and the network fails. After the faults end,
 * all clients must finish within a deadline, and the logs must match the responses that the clients received.
 */
import { CALM_NETWORK } from "../support/simulated/network_simulated.ts";
import { watchProbes } from "../../engine/core/base/probes.ts";
import type { Probe } from "../../engine/core/base/probes.ts";
import type { Logger } from "../../engine/io/logger.ts";
import { TRUNCATION_MESSAGE } from "../../engine/cluster/replication/replica_fetcher.ts";
import { Chance } from "../support/chance.ts";
import { committedRecords } from "../support/committed_view.ts";
import { readBytes } from "../support/log_harness.ts";
import { Committer, IdempotentProducer, Reader, TOPIC, TransactionalProducer } from "./actors/actors.ts";
import { createTopic } from "./actors/admin.ts";
import { rot } from "./bit_rot.ts";
import type { Rot } from "./bit_rot.ts";
import { hitOneMachine } from "./actors/bystanders.ts";
import { Caller } from "./actors/caller.ts";
import type { ClusterOptions } from "./cluster.ts";
import { damage } from "./damage.ts";
import { Faults } from "./faults.ts";
import { CHANGEABLE_VOTERS_SINCE, OLD_METADATA_VERSIONS } from "./feature_levels.ts";
import { GROUP_PROPERTIES } from "./groups/member.ts";
import { ScenarioGroup } from "./groups/scenario_group.ts";
import type { GroupProtocol } from "./groups/scenario_group.ts";
import { OUTPUT_TOPIC, TransformOutput } from "./groups/transform_output.ts";
import { HastyProducer } from "./actors/hasty_producer.ts";
import { History, Violation } from "./history.ts";
import { codesIn } from "./injected_errors.ts";
import { Invariants, checkFencing } from "./invariants.ts";
import { LeaderAcks } from "./leader_acks.ts";
import { ScenarioLibrary } from "./library/scenario_library.ts";
import type { Machine } from "./machine.ts";
import { moreClients } from "./actors/more_clients.ts";
import type { ScenarioClient } from "./actors/more_clients.ts";
import { RegistryUser } from "./actors/registry_user.ts";
import type { Controllers } from "./shapes.ts";
import { separateMemtables } from "./shared_state.ts";
import { SteadyCluster } from "./steady_cluster.ts";
import type { WholeClusterOptions } from "./whole_cluster.ts";
import { WholeCluster } from "./whole_cluster.ts";
import { World } from "./world.ts";
import { SCENARIO_TIERING, ScenarioTier } from "./tier/scenario_tier.ts";
import { DamagingOutage, isSurvivable } from "./damaging_outage.ts";
import { RestoringOutage } from "./restoring_outage.ts";
import { Swarm } from "./swarm.ts";
import { drawMetadataSlices } from "./metadata_slices.ts";
import { drawFetchingBrokers, drawProperties, drawSpareCores, drawTuning } from "./thresholds.ts";

export interface ScenarioOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly controllers: Controllers;
  /** The total number of client operations. */
  readonly operations: number;
  /** Ends the run with disk damage, whatever the seed says. */
  readonly forcesDamage?: boolean;
  /** Runs the library's clients, whatever the seed says. */
  readonly forcesLibrary?: boolean;
  /** Also passes the nodes' log lines to `tell`. */
  readonly isVerbose?: boolean;
  /** Receives each fault and its outcome as they happen. */
  readonly tell?: (line: string) => void;
}

export interface ScenarioReport {
  readonly operations: number;
  /** The number of events that the simulated scheduler ran. */
  readonly events: number;
  /** Messages between clients and brokers, and among brokers. */
  readonly messages: number;
  readonly faults: number;
  /** Leaders that the quorum has had. */
  readonly elections: number;
  /** Transactions that the consume-transform-produce loop has committed. */
  readonly transforms: number;
  readonly simulatedMs: number;
  readonly probes: ReadonlySet<Probe>;
}

const PARTITIONS = 3;
const REPLICAS = 3;
/** A batch must fit in the smallest segment. */
const KEY_BYTES_MAX = 200;
/** A client's longest pause between two operations. */
const PAUSE_MS_MAX = 50;
/** A transaction's longest pause after each record. */
const SEND_PAUSE_MS_MAX = 60;
/** The deadline for recovery after the faults end. It covers session expiry, elections and transaction timeouts. */
const LIVENESS_MS_MAX = 90_000;
/** The interval between checks for recovery. */
const LOOK_MS = 50;
/** If operations take longer than this on average, the faults end before the clients are done. */
const OPERATION_MS_MAX = 600;
const PROPERTIES = {
  ...GROUP_PROPERTIES,
  "auto.create.topics.enable": "false",
  "share.coordinator.state.topic.num.partitions": "2",
  "min.insync.replicas": "2",
  "offsets.topic.num.partitions": "2",
  "transaction.state.log.num.partitions": "2",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
  "log.initial.task.delay.ms": "0",
  "log.retention.check.interval.ms": "1000",
  "log.cleaner.backoff.ms": "1000",
  "log.cleaner.dedupe.buffer.size": "2097152",
};

/** A node that was down for a few seconds needs a snapshot, and fetches it in chunks. */
const SHORT_METADATA_LOG = {
  "metadata.log.max.record.bytes.between.snapshots": "2000",
  "metadata.max.retention.bytes": "1",
  "metadata.log.segment.ms": "500",
  "controller.quorum.fetch.snapshot.max.bytes": "2000",
};
/** Segments hold only a few batches, so that truncations and power losses coincide with rolls. */
const SHORT_SEGMENTS = { "internal.segment.bytes": "500" };
const LOG_DAMAGED = "a log is damaged";
const DAMAGE_MESSAGE = /^(a log is damaged|the journal has corrupt blocks)/;
const FENCED = "a broker is fenced:";
const SESSION_EXPIRED = `${FENCED} its heartbeats have stopped`;
const SHORT_LOG = /lacks the segments with offsets/;
const SETTLE_MS = 3_000;
/** The number of additional operations after a disk was damaged. */
const LATER_OPERATIONS = 40;
const OUTAGES = 3;
/** Matches a programming error that a node caught and logged. */
const MISTAKE = /Assertion|TypeError|RangeError|ReferenceError/;

/** Rejects with a Violation or any other unexpected error. */
export async function runScenario(options: ScenarioOptions): Promise<ScenarioReport> {
  using _ = separateMemtables();
  const scenario = new Scenario(options);
  const unheard: unknown[] = [];
  const hear = (error: unknown) => unheard.push(error);
  process.on("unhandledRejection", hear);
  const [outcome] = await Promise.allSettled([Promise.try(() => scenario.run())]);
  await new Promise((resolve) => setImmediate(resolve)); // they are told when the real loop turns
  process.off("unhandledRejection", hear);
  if (unheard.length > 0) throw unheard[0];
  if (outcome.status === "rejected") throw outcome.reason;
  return outcome.value;
}

class Scenario {
  readonly #options: ScenarioOptions;
  readonly #world: World;
  readonly #cluster: WholeCluster;
  /** The same as `#cluster`, or null if that is a SteadyCluster. */
  readonly #whole: WholeCluster | null;
  readonly #chance: Chance;
  readonly #swarm: Swarm;
  readonly #losesMemory: boolean;
  #outage: DamagingOutage | null = null;
  /** The machines whose disks occasionally fill up. */
  readonly #filled: readonly Machine[];
  readonly #faults: Faults;
  readonly #history = new History();
  readonly #leaderAcks = new LeaderAcks();
  readonly #output = new TransformOutput();
  /** The offsets of the transforming group after it has finished. */
  #finalOffsets: readonly number[] = [];
  readonly #invariants = new Invariants();
  /** Clients that have not finished. */
  readonly #busy = new Set<string>();
  /** The total operation count at which the clients stop. */
  #goal: number;
  #wrong: unknown = null;
  /** A disk is replaced or damaged when the first faults are over. */
  readonly #endsInDamage: boolean;
  /** The scrub runs all the time, and bits flip when the first faults are over. */
  readonly #endsInRot: boolean;
  /** The machines that may report damage. On any other, it is a false alarm or the engine's own doing. */
  #damaged: readonly Machine[] = [];
  /** Retention frees a disk that is too full for the checkpoint, and after a crash that looks like a loss. */
  readonly #staleStarts = new Set<string>();
  #flipped: readonly Rot[] = [];
  readonly #tier: ScenarioTier | null;
  readonly #library: ScenarioLibrary | null;
  readonly #replicasMin: number;
  readonly #metadataVersion: number | undefined;

  constructor(options: ScenarioOptions) {
    const { nodes, seed } = options;
    this.#options = options;
    this.#world = new World(seed);
    this.#swarm = new Swarm(seed);
    // A quarter of the runs have a high-latency network.
    if (this.#world.random("network speed").below(4) === 0) {
      this.#world.network.settings = { ...CALM_NETWORK, latencyMsMin: 5, latencyMsMax: 150 };
    }
    const chance = (this.#chance = new Chance(Bun.hash.xxHash32(`${seed} faults`)));
    // With flush.mode=os, only replication protects a record from a power loss.
    const losesMemory = (this.#losesMemory = chance.is(0.3));
    this.#endsInDamage = chance.is(0.35) || options.forcesDamage === true;
    this.#goal = this.#endsInDamage ? options.operations / 2 : options.operations;
    this.#endsInRot = !this.#endsInDamage && chance.is(0.35);
    // With one replica, or without eligible leader replicas, the cluster loses whatever one machine loses.
    const isDurable = !losesMemory && !this.#endsInDamage;
    this.#replicasMin = isDurable && !this.#endsInRot && chance.is(0.8) ? 1 : 2;
    this.#metadataVersion = isDurable && chance.is(0.3) ? chance.one(OLD_METADATA_VERSIONS) : undefined;
    this.#world.network.deliversAbandoned = chance.is(0.7);
    const isTiered = this.#world.random("tiered").below(3) === 0;
    const common: ClusterOptions = {
      brokers: nodes,
      metadataVersion: this.#metadataVersion,
      properties: {
        ...PROPERTIES,
        ...(isTiered && SCENARIO_TIERING),
        ...(this.#endsInRot && { "log.scrub.interval.ms": "4000" }),
        ...(losesMemory && { "flush.mode": "os" }),
        ...drawProperties(this.#world),
      },
      fetchingBrokers: drawFetchingBrokers(this.#world),
      tuning: { ...drawTuning(this.#world), metadata: drawMetadataSlices(this.#world) },
      hasSpareCores: drawSpareCores(this.#world),
      syncMsMax: chance.one([0, 0, 3, 100]),
      logger: (name) => this.#listen(name),
    };
    this.#tell(JSON.stringify({ swarmPercent: this.#swarm.percent, ...common, ...this.#world.network.settings }));
    this.#whole = options.controllers === "steady" ? null : this.#wholeCluster(common);
    this.#cluster = this.#whole ?? new SteadyCluster(this.#world, { ...common, ...this.#listeners });
    for (const node of this.#cluster.nodes) node.onEnd = () => this.#leaderAcks.failed(this.#cluster, node.id);
    this.#cluster.checkCommit = (before, image) => this.#leaderAcks.committed(this.#cluster, before, image);
    // A controller exits when its disk is full, which counts as another crash.
    this.#filled = this.#whole === null || (!losesMemory && chance.is(0.3)) ? this.#cluster.machines : [];
    this.#faults = new Faults({
      cluster: this.#cluster,
      chance,
      swarm: this.#swarm,
      admin: this.#caller("admin"),
      waitFor: (name, work) => this.#waitFor(name, work),
      losesMemory,
      progress: () => this.#history.operations,
      tell: (line) => this.#tell(line),
      failed: (error) => this.#fail(error),
    });
    this.#tier = !isTiered
      ? null
      : new ScenarioTier({
          cluster: this.#cluster,
          caller: this.#caller("tiered keeper"),
          brokers: nodes,
          replicasMin: this.#replicasMin,
          restart: (id) => this.#faults.restart(this.#cluster.nodes[id - 1]!),
          tell: (line) => this.#tell(line),
          failed: (error) => this.#fail(error),
          step: () => this.#step(),
          endsInDamage: this.#endsInDamage,
          isAtRest: () => this.#cluster.whatIsMissing() === "" && this.#whatIsMissing() === "",
        });
    const hasLibrary = this.#world.random("library").below(3) === 0 || options.forcesLibrary === true;
    this.#library = !hasLibrary
      ? null
      : new ScenarioLibrary({
          cluster: this.#cluster,
          caller: this.#caller("librarian"),
          replicasMin: this.#replicasMin,
          isOver: () => this.#isDone,
          mayBeCorrupt: () => this.#damaged.length > 0,
          tell: (line) => void (options.isVerbose === true && this.#tell(`    ${line}`)),
        });
  }

  /** Fails the run with this error after the current event. */
  #fail(error: unknown): void {
    this.#wrong ??= error;
  }

  #wholeCluster(common: ClusterOptions): WholeCluster {
    const chance = this.#chance;
    const isApart = this.#options.controllers === "apart";
    const shape = {
      isApart,
      controllers: isApart || chance.is(0.25) ? 3 : common.brokers,
      hasChangeableVoters: chance.is(0.5) && (this.#metadataVersion ?? Infinity) >= CHANGEABLE_VOTERS_SINCE,
      properties: {
        ...common.properties,
        ...(chance.is(0.5) && SHORT_METADATA_LOG),
        ...(chance.is(0.2) && { "controller.quorum.fetch.max.bytes": "600" }),
      },
    };
    this.#tell(JSON.stringify(shape));
    return new WholeCluster(this.#world, { ...common, ...shape, ...this.#listeners });
  }

  get #listeners(): Pick<WholeClusterOptions, "failed" | "gaveUp"> {
    return {
      failed: (error) => this.#fail(error),
      gaveUp: (node, error) => {
        const { injected, name } = node;
        this.#tell(`${name} gives up: ${error.message}`);
        if (node === this.#outage?.victim && this.#outage.remedyRefusal(error)) return;
        if (!injected.explains(error.message)) this.#wrong ??= error;
      },
    };
  }

  /** Returns a logger that fails the run on unexpected errors, and lets a logged truncation trigger a fault. */
  #listen(name: string): Logger {
    const log: Logger["info"] = (message, fields) => {
      if (this.#options.isVerbose === true) this.#tell(`    ${name}: ${message} ${JSON.stringify(fields ?? {})}`);
    };
    const info: Logger["info"] = (message, fields) => {
      log(message, fields);
      const isEmptied = message.startsWith("the replica is copied again: compaction");
      if (message !== TRUNCATION_MESSAGE && !isEmptied) return;
      const node = this.#cluster.nodes.find((one) => one.name === name)!;
      node.watch.truncated(fields!.topic as string, fields!.partition as number, isEmptied ? 0 : Number(fields!.from));
      if (isEmptied) return;
      this.#faults.wasCut(node, fields!.topic as string, fields!.partition as number, fields!.from as number);
    };
    const warn: Logger["warn"] = (message, fields) => {
      log(message, fields);
      const line = `${message} ${JSON.stringify(fields)}`;
      const isFailing = (node: Machine): boolean =>
        node.name === name && (node.disk.fault ?? node.secondDisk?.fault) != null;
      for (const { id } of this.#cluster.nodes.filter(isFailing)) this.#leaderAcks.failed(this.#cluster, id);
      if (message === SESSION_EXPIRED) this.#leaderAcks.expired(this.#cluster, fields!.brokerId as number);
      else if (message.startsWith(FENCED)) this.#leaderAcks.fencedOtherwise(fields!.brokerId as number);
      if (message === "checkpoint file not written") this.#staleStarts.add(name);
      if (message === LOG_DAMAGED) {
        const { watch } = this.#cluster.machines.find((each) => each.name === name)!;
        watch.damageReported(fields!.topic as string, fields!.partition as number);
      }
      const mayBeDamaged =
        this.#damaged.some((each) => each.name === name) || (this.#staleStarts.has(name) && SHORT_LOG.test(line));
      const isFalseAlarm = DAMAGE_MESSAGE.test(message) && !mayBeDamaged;
      if (isFalseAlarm || this.#isUnexplained(name, line) || MISTAKE.test(line))
        this.#wrong ??= new Violation(`${name} logs: ${line}`);
    };
    return { info, warn, error: warn, debug() {} };
  }

  #isUnexplained(name: string, line: string): boolean {
    return (
      codesIn(line).length > 0 &&
      this.#cluster.machines.find((each) => each.name === name)?.injected.explains(line) !== true
    );
  }

  run(): ScenarioReport {
    const probes = new Set<Probe>();
    using _watching = watchProbes((name) => probes.add(name));
    const { network, time } = this.#world;
    this.#cluster.startAll();
    this.#world.wait(Promise.all([this.#createTopic(), this.#library?.open()]));
    const actors = this.#actors();
    this.#faults.begin();
    this.#play(actors);
    while (!this.#isDone && time.nowMs < this.#goal * OPERATION_MS_MAX) this.#step();
    this.#faults.end();
    this.#comeToRest();
    if (this.#endsInDamage) {
      // A full disk stops a controller, and two simultaneous crashes may force an unclean election.
      const clients = actors.filter(({ name }) => name !== "filler");
      if (this.#whole !== null && this.#chance.is(0.3)) this.#damage(clients);
      else this.#damageInOutage(clients);
      this.#comeToRest();
    } else if (this.#endsInRot) {
      this.#rot(actors);
    } else if (this.#chance.is(0.6)) {
      this.#hitOneMachine();
    }
    if (!this.#endsInDamage && !this.#endsInRot) this.#playFinales(actors);
    for (const { check, name } of actors) if (check !== undefined) this.#waitFor(name, check());
    this.#comeToRest();
    this.#checkDirectories();
    this.#tier?.end();
    return {
      operations: this.#history.operations,
      events: time.events,
      messages: network.messages,
      faults: this.#faults.count,
      elections: this.#whole?.invariants.elections ?? 0,
      transforms: this.#output.commits,
      simulatedMs: time.nowMs,
      probes,
    };
  }

  #checkDirectories(): void {
    const errors = this.#cluster.machines
      .flatMap((machine) => machine.checkErrors())
      .filter((error) => !this.#flipped.some((each) => each.explains(error)) && this.#outage?.explains(error) !== true);
    if (errors.length > 0) throw new Violation(`millrace check reports: ${errors.join("\n")}`);
  }

  #play(actors: readonly ScenarioClient[]): void {
    for (const actor of actors) this.#act(actor).catch((error: unknown) => this.#fail(error));
  }

  /** Makes the next `#comeToRest` wait for `work`. */
  #waitFor(name: string, work: Promise<void>): void {
    this.#busy.add(name);
    work.then(
      () => this.#busy.delete(name),
      (error: unknown) => this.#fail(error),
    );
  }

  /** Waits for hung fsyncs and delayed packets, which outlast the end of fault injection. */
  #settle(): void {
    const { time } = this.#world;
    for (const endMs = Math.max(this.#faults.lateUntilMs, this.#faults.hungUntilMs) + SETTLE_MS; time.nowMs < endMs;)
      this.#step();
    this.#comeToRest();
  }

  #rot(actors: readonly ScenarioClient[]): void {
    this.#settle();
    this.#damaged = this.#cluster.nodes;
    const flipped = (this.#flipped = rot(this.#cluster, this.#chance));
    for (const each of flipped) {
      this.#invariants.rotted(each);
      this.#tell(each.told);
    }
    const caller = this.#caller("waiter");
    this.#waitFor(
      "a flipped bit",
      (async () => {
        while (!flipped.every((each) => each.isOver())) await caller.pause();
      })(),
    );
    if (flipped.every(({ isChecksummed }) => isChecksummed)) {
      this.#goal = this.#history.operations + LATER_OPERATIONS;
      this.#play(actors);
    }
    this.#comeToRest();
  }

  #playFinales(actors: readonly ScenarioClient[]): void {
    for (const { finale, name } of actors) {
      if (finale === undefined) continue;
      this.#settle();
      this.#waitFor(name, finale(this.#chance));
      this.#comeToRest();
    }
  }

  #hitOneMachine(): void {
    this.#settle();
    this.#waitFor(
      "a bystander",
      hitOneMachine({
        cluster: this.#cluster,
        chance: this.#chance,
        history: this.#history,
        tell: (line) => this.#tell(line),
        failed: (error) => this.#fail(error),
      }),
    );
    this.#comeToRest();
  }

  #comeToRest(): void {
    const { time } = this.#world;
    const endMs = time.nowMs + LIVENESS_MS_MAX;
    for (let missing = this.#whatIsMissing(); missing !== ""; missing = this.#whatIsMissing()) {
      if (time.nowMs > endMs) {
        this.#tellPartitions();
        throw new Violation(`no end within ${LIVENESS_MS_MAX} ms of calm: ${missing}`);
      }
      for (const lookMs = time.nowMs + LOOK_MS; time.nowMs < lookMs;) this.#step();
      this.#invariants.check(this.#cluster);
    }
    this.#check();
  }

  #damage(clients: readonly ScenarioClient[]): void {
    const node = this.#chance.one(this.#cluster.nodes);
    this.#damaged = [node];
    this.#tell(damage(node, this.#chance));
    this.#goal = Math.max(this.#options.operations, this.#history.operations + LATER_OPERATIONS);
    node.powerOn();
    void node.start();
    this.#play(clients);
  }

  #damageInOutage(clients: readonly ScenarioClient[]): void {
    this.#settle();
    const tell = (line: string): void => this.#tell(line);
    const options = { cluster: this.#cluster, chance: this.#chance, losesMemory: this.#losesMemory, tell };
    if (!this.#losesMemory) this.#strikeUnderLoad(new RestoringOutage(options), clients);
    const outage = (this.#outage = new DamagingOutage(options));
    this.#damaged = [outage.victim];
    this.#invariants.outage = outage;
    for (let round = 0; round < OUTAGES; round++) this.#strikeUnderLoad(outage, clients);
  }

  #strikeUnderLoad(outage: Pick<DamagingOutage, "strike">, clients: readonly ScenarioClient[]): void {
    const { time } = this.#world;
    const endMs = time.nowMs + LIVENESS_MS_MAX;
    const strikeAt = this.#history.operations + this.#options.operations / 2 / OUTAGES;
    this.#goal = strikeAt + 1;
    this.#play(clients);
    while (this.#history.operations < strikeAt || !isSurvivable(this.#cluster)) {
      if (time.nowMs > endMs) throw new Violation(`no progress without faults: ${this.#whatIsMissing()}`);
      this.#step();
    }
    this.#waitFor("an outage", outage.strike());
    this.#comeToRest();
  }

  get #isDone(): boolean {
    return this.#history.operations >= this.#goal;
  }

  #step(): void {
    this.#world.time.step();
    if (this.#wrong !== null) throw this.#wrong;
  }

  async #createTopic(): Promise<void> {
    const { nodes } = this.#options;
    const assignments = Array.from({ length: PARTITIONS }, (_, index) =>
      Array.from({ length: REPLICAS }, (__, at) => 1 + ((index + at) % nodes)),
    );
    const isShort = this.#world.random("segments").below(3) === 0;
    const caller = this.#caller("founder");
    await createTopic(caller, TOPIC, assignments, { "min.insync.replicas": "2", ...(isShort && SHORT_SEGMENTS) });
    await createTopic(caller, OUTPUT_TOPIC, assignments.slice(-1), { "min.insync.replicas": "2" });
    while (this.#cluster.image.topic(OUTPUT_TOPIC) === undefined) await caller.pause();
    caller.close();
  }

  // Clients

  #caller(name: string): Caller {
    return new Caller(
      this.#world,
      name,
      this.#cluster.nodes.map((node) => node.name),
    );
  }

  #actors(): ScenarioClient[] {
    const history = this.#history;
    const { nodes } = this.#cluster;
    const caller = (name: string) => this.#caller(name);
    const client = (name: string, act: ScenarioClient["act"]) => ({ name, act });
    let count = 0;
    const producers = [1, 2].map((id) => {
      const producer = new IdempotentProducer(caller(`p${id}`), history);
      return client(`p${id}`, (chance) => {
        producer.keyBytes = chance.below(KEY_BYTES_MAX);
        return producer.produce(chance.below(PARTITIONS), `p${id}-${count++}`);
      });
    });
    const transactions = [1, 2].map((id) => {
      const producer = new TransactionalProducer(
        caller(`x${id}`),
        history,
        `x${id}`,
        id === 2 || this.#metadataVersion !== undefined,
      );
      return client(`x${id}`, (chance) => {
        const sends = Array.from({ length: 1 + chance.below(4) }, () => ({
          partition: chance.below(PARTITIONS),
          value: `x${id}-${count++}`,
        }));
        return producer.run(sends, chance.is(0.7), chance.below(SEND_PAUSE_MS_MAX));
      });
    });
    // These producers continue while requests are delayed, because a late request can harm a later transaction.
    const goesOn = () => this.#world.time.nowMs < this.#faults.lateUntilMs;
    const hasty = new HastyProducer(caller("hasty"), this.#leaderAcks.acknowledged);
    const reader = new Reader(caller("reader"), history);
    const committer = new Committer(caller("committer"), "g");
    return [
      ...producers,
      ...transactions.map((each) => ({ ...each, goesOn })),
      // Its ack leases keep the topic from failing over quickly.
      ...(this.#swarm.has("hasty")
        ? [client("hasty", (chance) => hasty.produce(chance.below(PARTITIONS), chance))]
        : []),
      client("reader", (chance) => reader.read(chance.below(PARTITIONS))),
      client("committer", (chance) => (chance.is(0.6) ? committer.commit() : committer.check())),
      ...this.#groups(),
      ...(this.#tier === null ? [] : [this.#tier.client]),
      ...(this.#library === null ? [] : [this.#library.client]),
      ...(this.#world.random("registry").below(3) === 0 ? [this.#registryUser()] : []),
      ...moreClients({
        nodes,
        caller,
        isOver: () => this.#isDone,
        filled: this.#filled,
        replicasMin: this.#replicasMin,
        hasShareGroups: this.#metadataVersion === undefined,
        restart: (id) => this.#faults.restart(nodes[id - 1]!),
        tell: (line) => this.#tell(line),
      }).filter(({ name }) => this.#swarm.has(name)),
    ];
  }

  #registryUser(): ScenarioClient {
    const user = new RegistryUser(this.#caller("registry"), this.#cluster.nodes);
    return { name: "registry", act: (chance) => user.act(chance), check: () => user.check() };
  }

  /** One of the groups runs the consume-transform-produce loop. */
  #groups(): ScenarioClient[] {
    const hasFeatures = this.#metadataVersion === undefined;
    const protocols: GroupProtocol[] = hasFeatures ? ["classic", "consumer"] : ["classic"];
    const transforming = this.#chance.one(protocols);
    return protocols.map((protocol) => {
      const group = new ScenarioGroup({
        protocol,
        partitions: Array.from({ length: PARTITIONS }, (_, index) => index),
        bumpsEpochs: hasFeatures,
        history: this.#history,
        output: protocol === transforming ? this.#output : null,
        caller: (name) => this.#caller(name),
        isOver: () => this.#isDone,
      });
      const check = async (): Promise<void> => {
        this.#finalOffsets = await group.offsets();
      };
      return {
        name: `${protocol} group`,
        act: (chance) => group.run(chance),
        ...(protocol === transforming && { check }),
      };
    });
  }

  async #act({ act, goesOn, name }: ScenarioClient): Promise<void> {
    const chance = new Chance(Bun.hash.xxHash32(`${this.#options.seed} ${name}`));
    this.#busy.add(name);
    while (!this.#isDone || goesOn?.() === true) {
      await new Promise<void>((resolve) => this.#world.time.after(chance.below(PAUSE_MS_MAX), resolve));
      await act(chance);
      this.#history.operations++;
      this.#invariants.check(this.#cluster);
      for (const node of this.#cluster.nodes)
        if (node.store !== null) this.#whole?.invariants.saw(node.name, node.store.image);
    }
    this.#busy.delete(name);
  }

  #tell(line: string): void {
    this.#options.tell?.(`${(this.#world.time.nowMs / 1000).toFixed(3).padStart(8)} s  ${line}`);
  }

  #tellPartitions(): void {
    for (const { name, partitions } of this.#cluster.image.topics()) {
      partitions.forEach(({ directories: _, ...state }, index) =>
        this.#tell(`${name}-${index}: ${JSON.stringify(state)}`),
      );
    }
  }

  // Final checks

  /** Returns "" once all clients have finished, all replicas are in sync and every transaction has ended. */
  #whatIsMissing(): string {
    const waiting = this.#busy.size === 0 ? "" : `${[...this.#busy].join(", ")} still waits`;
    const lacking = this.#cluster.whatIsMissing() || this.#whatReplicasLack();
    return lacking !== "" && waiting !== "" ? `${lacking}; ${waiting}` : lacking || waiting;
  }

  #whatReplicasLack(): string {
    const { image, nodes } = this.#cluster;
    for (const topic of image.topics()) {
      for (const [index, { isr, leader, replicas }] of topic.partitions.entries()) {
        const where = `${topic.name}-${index}`;
        if (isr.length < replicas.length) return `${where} is in sync on ${isr.join()} alone`;
        const partition = nodes[leader - 1]?.store?.partitions.find(topic.name, index);
        if (partition?.isLed !== true) return `${where} has no leader`;
        if (partition.highWatermark < partition.log.logEndOffset) return `${where} is not committed to its end`;
        if (partition.lastStableOffset < partition.highWatermark) return `${where} holds an open transaction`;
        const short = replicas.find(
          (id) => nodes[id - 1]!.store?.partitions.openedAt(topic.name, index)?.log.front.missingBelow != null,
        );
        if (short !== undefined) return `${where} lacks its oldest segments on ${short}`;
        const ends = replicas.map(
          (id) => nodes[id - 1]!.store?.partitions.openedAt(topic.name, index)?.log.logEndOffset,
        );
        if (ends.some((end) => end !== ends[0])) return `the logs of ${where} end at ${ends.join()}`;
      }
    }
    return "";
  }

  #check(): void {
    const { image, nodes } = this.#cluster;
    const partitionOn = (id: number, index: number) => nodes[id - 1]!.store!.partitions.find(TOPIC, index)!;
    const partitions = image.topic(TOPIC)!.partitions;
    for (const [index, { leader, replicas }] of partitions.entries()) {
      const bytesOn = (id: number) => {
        const { log } = partitionOn(id, index);
        return Buffer.from(readBytes(log, log.logStartOffset, log.logEndOffset));
      };
      const expected = bytesOn(leader);
      checkFencing(index, expected);
      const other = replicas.find((id) => !bytesOn(id).equals(expected));
      if (other !== undefined) throw new Violation(`partition ${index} differs between ${leader} and ${other}`);
    }
    const logs = partitions.map(({ leader }, index) => committedRecords(partitionOn(leader, index)));
    this.#history.check(logs);
    this.#leaderAcks.check(logs);
    this.#output.check(this.#cluster, this.#finalOffsets);
    this.#library?.check();
  }
}
