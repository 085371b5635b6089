/**
 * Injects the faults of a simulation run. Some hit any node at any time. The rest target one partition, whose leader
 * and followers crash or lose contact in quick succession, because that is where replication bugs show.
 */
import type { DiskPoint, PointOutcome } from "../support/simulated/disk_simulated_point.ts";
import type { PartitionImage, TopicImage } from "../../engine/cluster/metadata/image.ts";
import { findApi } from "../../engine/core/wire/apis.ts";
import type { Chance } from "../support/chance.ts";
import { TOPIC } from "./actors/actors.ts";
import type { Caller } from "./actors/caller.ts";
import { CONTROLLER } from "./cluster.ts";
import { sendLaterEpoch } from "./later_epoch.ts";
import type { Machine } from "./machine.ts";
import { aimAtQuorum } from "./quorum_faults.ts";
import { roundTrip } from "./round_trips.ts";
import { SIEGED_TOPICS, SIEGES } from "./sieges.ts";
import type { Weapons } from "./sieges.ts";
import type { Swarm } from "./swarm.ts";
import type { WholeCluster } from "./whole_cluster.ts";

export interface FaultsOptions {
  readonly cluster: WholeCluster;
  readonly chance: Chance;
  readonly swarm: Swarm;
  readonly admin: Caller;
  /** Keeps the run from ending before `work` has. */
  readonly waitFor: (name: string, work: Promise<void>) => void;
  /**
   * Whether a power loss also loses acknowledged writes. If so, only one broker crashes at a time: after two crashes
   * the cluster cannot know which replica has all committed records, and may elect the wrong one (KIP-966).
   */
  readonly losesMemory: boolean;
  /** Returns the number of client operations so far. */
  readonly progress: () => number;
  readonly tell: (line: string) => void;
  /** Reports an unexpected error during a node's startup or shutdown. */
  readonly failed: (error: unknown) => void;
}

/** A name's repetitions are its weight. */
const FAMILIES = [
  "late request",
  "siege",
  "siege",
  "siege",
  "partition",
  "crash",
  "crash",
  "round trip",
  "any",
] as const;
const QUORUM_FAMILIES = ["late request", "process", "process", "quorum", "quorum", "quorum", "quorum"] as const;
/** Bounds of the pause between two faults. */
const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 1_000;
const SHORT_PAUSE_MS_MAX = 200;
/** The next fault waits for up to this many client operations, or until STANDSTILL_MS_MAX has passed. */
const OPERATIONS_MAX = 24;
const STANDSTILL_MS_MAX = 4_000;
const DOWN_MS_MAX = 3_000;
const CUT_MS_MAX = 3_000;
/** The longest delay between two steps of an attack. */
const STEP_MS_MAX = 1_500;
const STEPS_MAX = 4;
/** The leader learns late of one in this many ISR expansions. */
const LATE_NEWS_ONE_IN = 12;
/** One in this many new leaders crashes soon after its election. */
const SHORT_REIGN_ONE_IN = 30;
const SHORT_REIGN_MS_MAX = 600;
const SIEGE_MS = 5_000;
/** The share of attacks that specifically target the clients' topic. */
const AIMED_AT_RECORDS = 0.6;
/** Bounds the number of disk operations before the one that gets the fault. */
const POINTS_MAX = 60;
const STALL_MS_MAX = 3_000;
/** One in this many truncations of a diverged replica is followed by another fault. */
const AFTER_CUT_ONE_IN = 2;
/** The leader has retried its request to the controller by then. */
const NEWS_MS_MIN = 1_000;
/**
 * Produce, Fetch, JoinGroup, SyncGroup, AddPartitionsToTxn, EndTxn, TxnOffsetCommit, ConsumerGroupHeartbeat,
 * DatabaseWrite, and most often WriteTxnMarkers.
 */
const LATE_REQUESTS = [0, 1, 11, 14, 24, 26, 28, 68, 1005, 27, 27, 27, 27, 27, 27];
/** Vote, BeginQuorumEpoch, EndQuorumEpoch, AlterPartition, BrokerRegistration, BrokerHeartbeat. */
const LATE_TO_CONTROLLERS = [52, 53, 54, 56, 62, 63];
const LATE_REQUESTS_MAX = 4;
const LATE_MS_MIN = 2_000;
const MARKERS = 27;
/** Requests between brokers time out after five seconds. */
const GIVEN_UP_MS = 5_500;
const LATE_MS_MAX = 8_000;
/** Beyond the default retention of records, offsets and transactional IDs. */
const WRONG_CLOCK_MS = 21 * 86_400_000;
const HUNG_MS_MAX = 15_000;
/** In bytes a second. */
const WEAK_VOLUMES = [50_000, 150_000, 500_000];
const THROTTLED_MS_MAX = 15_000;
/** The position of the API key's low byte in a request frame. */
export const API_KEY_AT = 5;

type PointFilter = (point: DiskPoint) => boolean;
const isSync: PointFilter = ({ kind }) => kind === "sync";
const isSegmentSync: PointFilter = (point) => isSync(point) && point.path.endsWith(".log");

export class Faults {
  readonly #options: FaultsOptions;
  readonly #weapons: Weapons;
  readonly #down = new Set<Machine>();
  /** The broker that crashed last, if `losesMemory` is set. */
  #dead: Machine | null = null;
  /** The end of the outage of each directed link. An overlapping outage can extend it. */
  readonly #cutUntilMs = new Map<string, number>();
  /** Null if a log that commits immediately stands in for the quorum. */
  #strikeQuorum: (() => void) | null = null;
  #wrongClock: Machine | null = null;
  #hasThrottled = false;
  #isCalm = false;
  count = 0;
  /** The time at which the last delayed request arrives. */
  lateUntilMs = 0;
  hungUntilMs = 0;

  constructor(options: FaultsOptions) {
    this.#options = options;
    this.#weapons = {
      chance: options.chance,
      after: (ms, action) => this.#after(ms, action),
      cut: (from, to, ms) => this.#cutFor(from, to, ms),
      part: (one, other, ms) => this.#partFor(one, other, ms),
      remove: (node, ms) => (options.losesMemory ? this.#isolate(node, ms) : this.#kill(node, ms, ms)),
      isolate: (node, ms) => this.#isolate(node, ms),
      powerOff: (node, downMs) => this.#powerOff(node, downMs, downMs),
      stop: (node) => this.#stop(node),
      tell: (line) => this.#tell(line),
    };
  }

  begin(): void {
    const { chance, cluster, swarm } = this.#options;
    const happens = (fault: string, oneIn: number): boolean => swarm.has(fault) && chance.below(oneIn) === 0;
    if (!cluster.sparesController) this.#strikeQuorum = aimAtQuorum(cluster, this.#weapons, swarm);
    cluster.onCommit = (image, delta) => {
      if (this.#isCalm) return;
      for (const id of delta.changedTopics) {
        const before = delta.base.topicById(id);
        image.topicById(id)?.partitions.forEach((partition, index) => {
          const was = before?.partitions[index];
          if (was === undefined || was === partition) return;
          if (partition.isr.length > was.isr.length && happens("late news", LATE_NEWS_ONE_IN))
            this.#delayNews(partition);
          if (partition.leader > 0 && partition.leader !== was.leader && happens("short reign", SHORT_REIGN_ONE_IN))
            this.#endSoon(partition);
        });
      }
    };
    if (happens("wrong clock from the start", 2)) this.#setWrongClock(chance.one(cluster.machines));
    this.#plan();
  }

  /**
   * Called when a replica has truncated its log to `end` and has not yet fetched the new leader's records. The rare
   * case in which its high watermark is below `end` always triggers a fault.
   */
  wasCut(node: Machine, topic: string, index: number, end: number): void {
    const { chance, cluster } = this.#options;
    if (!this.#options.swarm.has("fault after a truncation")) return;
    const highWatermark = node.store?.partitions.openedAt(topic, index)?.highWatermark ?? end;
    if (this.#isCalm || (highWatermark >= end && chance.below(AFTER_CUT_ONE_IN) > 0)) return;
    this.#after(0, () => {
      const leading = cluster.nodes[(cluster.image.topic(topic)?.partitions[index]?.leader ?? 0) - 1];
      if (leading === undefined) return;
      const kinds: Record<string, () => void> = {
        "its leader dies": () => this.#kill(leading),
        "its leader is alone": () => this.#isolate(leading),
        "it loses power soon": () => this.#after(chance.below(STEP_MS_MAX), () => this.#powerOff(node, 0)),
      };
      const kind = this.#pick(kinds);
      this.#tell(`${topic}-${index}: ${node.name} has cut its log, ${kind}`);
      kinds[kind]!();
    });
  }

  /** Restarts the node cleanly, as an operator does during maintenance. */
  restart(node: Machine): void {
    if (this.#isCalm) return;
    this.#tell(`restart ${node.name}`);
    this.#stop(node);
  }

  /** Heals all faults and stops injecting new ones. */
  end(): void {
    this.#isCalm = true;
    this.#options.tell("calm");
    this.#options.cluster.world.network.mendAll();
    this.#options.cluster.world.network.onResponse = null;
    for (const node of this.#options.cluster.machines) node.disk.lacksDescriptors = null;
    if (this.#hasThrottled) for (const node of this.#options.cluster.machines) node.throttleVolume(Infinity);
    for (const node of [...this.#down]) if (!node.isRunning) this.#bringBack(node);
  }

  #plan(): void {
    const {
      chance,
      cluster: {
        world: { time },
      },
      progress,
      swarm,
    } = this.#options;
    const enough = progress() + chance.below(OPERATIONS_MAX);
    const latestMs = time.nowMs + STANDSTILL_MS_MAX;
    const pauseMsMax = swarm.has("long pauses") ? PAUSE_MS_MAX : SHORT_PAUSE_MS_MAX;
    const look = (): void => {
      this.#after(PAUSE_MS_MIN + chance.below(pauseMsMax - PAUSE_MS_MIN), () => {
        if (progress() < enough && time.nowMs < latestMs) return look();
        const families = this.#strikeQuorum === null ? FAMILIES : [...FAMILIES, ...QUORUM_FAMILIES];
        const family = swarm.pick(chance, families, 2);
        if (family === "siege") return this.#besiege();
        if (family === "round trip") return this.#options.waitFor("a round trip", this.#roundTrip());
        if (family === "late request") this.#delayRequest();
        else if (family === "quorum") this.#strikeQuorum!();
        else if (family === "process") this.#strikeProcess();
        else if (family === "crash") this.#crash();
        else if (family === "partition") this.#attack();
        else this.#strike();
        this.#plan();
      });
    };
    look();
  }

  /** Schedules `action`, which is skipped if fault injection has ended by then. */
  #after(ms: number, action: () => void): void {
    this.#options.cluster.world.time.after(ms, () => {
      if (!this.#isCalm) action();
    });
  }

  #pick(kinds: Readonly<Record<string, unknown>>, least = 1): string {
    return this.#options.swarm.pick(this.#options.chance, Object.keys(kinds), least);
  }

  // Random faults

  /** Every run has at least two of these, so that a recovery meets what another kind of crash left behind. */
  #crash(node: Machine = this.#options.chance.one(this.#options.cluster.machines)): void {
    const { chance, cluster, losesMemory } = this.#options;
    const downMsMax = chance.one([0, DOWN_MS_MAX]);
    const kinds: Record<string, () => void> = {
      kill: () => this.#kill(node, downMsMax),
      "power off": () => this.#powerOff(node, downMsMax),
      "kill all": () => cluster.machines.forEach((each) => this.#kill(each, downMsMax)),
      outage: () => cluster.machines.forEach((each) => this.#powerOff(each, downMsMax)),
      ...(!losesMemory && {
        "failed fsync": () => this.#failDisk(node, chance.one([isSync, isSegmentSync, isSegmentSync])),
      }),
    };
    const kind = this.#pick(kinds, 2);
    this.#tell(`${kind} ${node.name}`);
    kinds[kind]!();
  }

  #strike(): void {
    const { chance, cluster } = this.#options;
    const { network } = cluster.world;
    const node = chance.one(cluster.machines);
    const other = chance.one([
      ...cluster.nodes.map(({ name }) => name).filter((name) => name !== node.name),
      CONTROLLER,
    ]);
    const kinds: Record<string, () => void> = {
      stop: () => this.#stop(node),
      cut: () => this.#cut(node.name, other),
      "cut both ways": () => this.#part(node.name, other),
      "clock jump": () => node.jumpClock((chance.below(3_600) - 1_800) * 1000),
      "clock off by weeks": () => this.#setWrongClock(node),
      reset: () => cluster.ways(node.name, other).forEach((way) => network.resetConnections(...way)),
      "drop SYNs": () => network.dropSyns(chance.one(node.hosts), chance.below(CUT_MS_MAX)),
      "silence connections": () => {
        const ms = this.#lateMs();
        for (const way of cluster.ways(node.name, other)) network.holdConnections(...way, ms);
      },
      "hung fsyncs": () => this.#hang(node),
      "weak volume": () => this.#throttle(node),
      mend: () => network.mendAll(),
    };
    const kind = this.#pick(kinds);
    this.#tell(`${kind} ${node.name} ${other}`);
    kinds[kind]!();
  }

  /** One machine of a run has this fault. It outlasts restarts, and the end of the other faults. */
  #setWrongClock(node: Machine): void {
    const { chance } = this.#options;
    const wrong = (this.#wrongClock ??= node);
    wrong.jumpClock(chance.one([WRONG_CLOCK_MS, WRONG_CLOCK_MS, -WRONG_CLOCK_MS, 0]));
    if (chance.is(0.3)) this.#stop(wrong);
  }

  /** These faults need complete nodes, which have a supervisor and are reachable only through the network. */
  #strikeProcess(): void {
    const { chance, cluster, losesMemory } = this.#options;
    const node = chance.one(cluster.machines);
    const kinds: Record<string, () => void> = {
      frozen: () => node.freeze(chance.below(STALL_MS_MAX)),
      "out of descriptors": () => node.exhaustDescriptors(chance.below(STALL_MS_MAX)),
      "dies at work": () => this.#dieAtWork(node),
      "dies, and again while it recovers": () => {
        this.#powerOff(node, 0);
        this.#dieAtWork(node);
      },
      // These faults can terminate the node even while another broker is down.
      ...(!losesMemory && {
        "has a disk that fails": () => this.#failDisk(node),
        "can open no file": () => node.exhaustAllDescriptors(chance.below(STALL_MS_MAX)),
      }),
    };
    const kind = this.#pick(kinds);
    this.#tell(`${node.name} ${kind}`);
    kinds[kind]!();
  }

  /** Crashes the node between two disk operations, in the middle of its current work. */
  #dieAtWork(node: Machine): void {
    this.#atSomePoint(node, () => {
      this.#tell(`${node.name} dies now`);
      if (this.#options.chance.is(0.5)) this.#kill(node);
      else this.#powerOff(node);
      return "go";
    });
  }

  /** Injects an EIO. The process or the machine is restarted later, even if fault injection has ended by then. */
  #failDisk(node: Machine, isWanted?: PointFilter): void {
    const {
      chance,
      cluster: {
        world: { time },
      },
    } = this.#options;
    const fail = (point: DiskPoint): PointOutcome => {
      this.#tell(`${node.name}: EIO at ${point.kind} ${point.path}`);
      node.injected.inject("EIO", time.nowMs);
      time.after(chance.below(DOWN_MS_MAX), () => {
        if (node.disk.fault === null) return;
        if (chance.is(0.7)) this.#kill(node, 0);
        else this.#powerOff(node, 0);
        if (!node.isUp) this.#bringBack(node);
      });
      return "EIO";
    };
    this.#atSomePoint(node, fail, isWanted);
  }

  #atSomePoint(node: Machine, happen: (point: DiskPoint) => PointOutcome, isWanted: PointFilter = () => true): void {
    const { disk } = node;
    let from = disk.points + this.#options.chance.below(POINTS_MAX);
    disk.plan = (point) => {
      if (point.index < from || !isWanted(point) || node.disk !== disk || this.#isCalm) return "go";
      from = Infinity;
      return happen(point);
    };
  }

  // Targeted faults

  /** Delays the next requests of one API until their senders have timed out or been replaced. */
  #delayRequest(): void {
    const {
      chance,
      cluster: {
        machines,
        world: { network },
      },
    } = this.#options;
    const key = chance.one(this.#strikeQuorum === null ? LATE_REQUESTS : [...LATE_REQUESTS, ...LATE_TO_CONTROLLERS]);
    let left = 1 + chance.below(LATE_REQUESTS_MAX);
    network.delayOf = (from, bytes) => {
      if (this.#isCalm || bytes[API_KEY_AT] !== (key & 0xff)) return 0;
      if (--left === 0) network.delayOf = null;
      const sender = machines.find(({ hosts }) => hosts.includes(from));
      const isKilled = sender !== undefined && chance.is(0.5);
      // A live sender abandons a marker request only after its socket timeout.
      const ms = this.#lateMs(key === MARKERS && !isKilled ? GIVEN_UP_MS : LATE_MS_MIN);
      this.#tell(`${findApi(key)!.name} of ${from} is ${ms} ms late${isKilled ? ", who starts anew" : ""}`);
      if (isKilled) this.#after(0, () => this.#kill(sender, 0));
      return ms;
    };
  }

  #lateMs(msMin = LATE_MS_MIN): number {
    const {
      chance,
      cluster: {
        world: { time },
      },
    } = this.#options;
    const ms = msMin + chance.below(LATE_MS_MAX - msMin);
    this.lateUntilMs = Math.max(this.lateUntilMs, time.nowMs + ms);
    return ms;
  }

  async #roundTrip(): Promise<void> {
    const { admin, chance, cluster } = this.#options;
    const node = await roundTrip(cluster, admin, this.#weapons);
    if (node !== null && chance.is(0.7)) this.#after(chance.below(SHORT_REIGN_MS_MAX), () => this.#crash(node));
    this.#plan();
  }

  /** Runs one of SIEGES. The regular fault schedule pauses until it ends. */
  #besiege(): void {
    const {
      cluster: { nodes },
    } = this.#options;
    const name = this.#pick(SIEGES);
    const { index, topic } = this.#target(SIEGED_TOPICS.get(name));
    const { leader, replicas } = topic.partitions[index]!;
    const [next, last] = replicas.filter((id) => id !== leader).map((id) => nodes[id - 1]!);
    if (leader < 1 || next === undefined || last === undefined) return this.#plan();
    this.#tell(`${topic.name}-${index}: ${name}, ${leader} ${next.id} ${last.id}`);
    const ms = SIEGES[name]!(this.#weapons, { leader: nodes[leader - 1]!, next, last }) ?? SIEGE_MS;
    this.#after(ms, () => this.#plan());
  }

  #target(name?: string): { readonly topic: TopicImage; readonly index: number } {
    const {
      chance,
      cluster: { image },
    } = this.#options;
    const wanted = image.topic(name ?? TOPIC);
    const isWanted = wanted !== undefined && (name !== undefined || chance.is(AIMED_AT_RECORDS));
    const topic = isWanted ? wanted : chance.one([...image.topics()]);
    return { topic, index: chance.below(topic.partitions.length) };
  }

  /** Injects several faults into the replicas of one partition. Each step looks up the current leader. */
  #attack(): void {
    const { chance, cluster } = this.#options;
    const { index, topic } = this.#target();
    let ms = 0;
    for (let step = 1 + chance.below(STEPS_MAX); step > 0; step--) {
      this.#after(ms, () => {
        const partition = cluster.image.topicById(topic.id)?.partitions[index];
        if (partition !== undefined) this.#aim(partition, `${topic.name}-${index}`);
      });
      ms += chance.below(chance.is(0.5) ? 50 : STEP_MS_MAX);
    }
  }

  #aim({ leader, replicas }: PartitionImage, where: string): void {
    const { chance, cluster } = this.#options;
    const leading = cluster.nodes[leader - 1];
    if (leading === undefined || replicas.length === 1) return;
    const following = cluster.nodes[chance.one(replicas.filter((id) => id !== leader)) - 1]!;
    const kinds: Record<string, () => void> = {
      "leader dies": () => this.#kill(leading),
      "leader without power": () => this.#powerOff(leading),
      "leader starts anew": () => this.#kill(leading, 0),
      "follower without power for a moment": () => this.#powerOff(following, 0),
      "follower starts anew": () => this.#kill(following, 0),
      "leader hears nothing of the controller": () => this.#cut(CONTROLLER, leading.name),
      "follower hears nothing of the controller": () => this.#cut(CONTROLLER, following.name),
      "leader and follower parted": () => this.#part(leading.name, following.name),
      "leader alone": () => this.#isolate(leading),
      "follower gets a batch of a later epoch": () => sendLaterEpoch(cluster.world.network, following.name),
      "leader's fsyncs hang": () => this.#hang(leading),
      "follower's disk stands still": () => following.stallDisk(chance.below(STALL_MS_MAX)),
    };
    const kind = this.#pick(kinds);
    this.#tell(`${where}: ${kind}, ${leading.name} ${following.name}`);
    kinds[kind]!();
  }

  /** Keeps the leader from learning that the controller has added a replica to the ISR. */
  #delayNews({ isr, leader }: PartitionImage): void {
    const { chance, cluster } = this.#options;
    const leading = cluster.nodes[leader - 1];
    if (leading === undefined) return;
    const joined = cluster.nodes[isr.at(-1)! - 1]!;
    this.#tell(`late news for ${leading.name}, ${joined.name} joins`);
    const newsMs = () => NEWS_MS_MIN + chance.below(CUT_MS_MAX - NEWS_MS_MIN);
    this.#cutFor(CONTROLLER, leading.name, newsMs());
    if (chance.is(0.7)) this.#partFor(leading.name, joined.name, newsMs());
    if (chance.is(0.5)) this.#after(newsMs(), () => this.#kill(leading));
  }

  /** Crashes a new leader soon, so the records that it appends until then may be on no other replica. */
  #endSoon({ leader, replicas }: PartitionImage): void {
    const { chance, cluster } = this.#options;
    const leading = cluster.nodes[leader - 1]!;
    this.#tell(`a short reign of ${leading.name}`);
    if (chance.is(0.5)) {
      for (const id of replicas) if (id !== leader) this.#part(leading.name, cluster.nodes[id - 1]!.name);
    }
    const end = chance.is(0.5) ? () => this.#kill(leading) : () => this.#powerOff(leading);
    this.#after(chance.below(SHORT_REIGN_MS_MAX), end);
  }

  // Fault primitives

  #hang(node: Machine): void {
    const {
      chance,
      cluster: {
        world: { time },
      },
    } = this.#options;
    const ms = chance.below(HUNG_MS_MAX);
    this.hungUntilMs = Math.max(this.hungUntilMs, time.nowMs + ms);
    node.stallDisk(ms, Math.round(ms) % 2 === 0 ? "everything" : "syncs");
  }

  /** The light load of a run saturates such a volume. */
  #throttle(node: Machine): void {
    const { chance, cluster } = this.#options;
    for (const each of cluster.machines) each.throttleVolume(each === node ? chance.one(WEAK_VOLUMES) : Infinity);
    this.#after(chance.below(THROTTLED_MS_MAX), () => node.throttleVolume(Infinity));
    this.#hasThrottled = true;
  }

  #cut(from: string, to: string): void {
    this.#cutFor(from, to, this.#options.chance.below(CUT_MS_MAX));
  }

  #part(one: string, other: string): void {
    this.#partFor(one, other, this.#options.chance.below(CUT_MS_MAX));
  }

  /** Every link outage is temporary, because a cluster that makes no progress proves nothing. */
  #cutFor(from: string, to: string, ms: number): void {
    for (const way of this.#options.cluster.ways(from, to)) this.#cutWay(...way, ms);
  }

  #cutWay(from: string, to: string, ms: number): void {
    const { network, time } = this.#options.cluster.world;
    const lane = `${from}>${to}`;
    const untilMs = Math.max(time.nowMs + ms, this.#cutUntilMs.get(lane) ?? 0);
    this.#cutUntilMs.set(lane, untilMs);
    network.cut(from, to);
    this.#after(ms, () => {
      if (this.#cutUntilMs.get(lane)! <= time.nowMs) network.mend(from, to);
    });
  }

  #partFor(one: string, other: string, ms: number): void {
    this.#cutFor(one, other, ms);
    this.#cutFor(other, one, ms);
  }

  /** Partitions the node from all brokers and controllers. Clients can still reach it. */
  #isolate(node: Machine, ms = this.#options.chance.below(CUT_MS_MAX)): void {
    for (const { name } of this.#options.cluster.nodes) if (name !== node.name) this.#partFor(node.name, name, ms);
    this.#partFor(node.name, CONTROLLER, ms);
  }

  #kill(node: Machine, downMsMax = DOWN_MS_MAX, downMsMin = 0): void {
    this.#takeDown(node, this.#downMs(downMsMin, downMsMax), () => node.kill());
  }

  #powerOff(node: Machine, downMsMax = DOWN_MS_MAX, downMsMin = 0): void {
    this.#takeDown(node, this.#downMs(downMsMin, downMsMax), () => node.powerOff(this.#options.chance));
  }

  #downMs(min: number, max: number): number {
    return min + this.#options.chance.below(max - min + 1);
  }

  #isEverywhereInSync({ id, member }: Machine): boolean {
    if (member?.isFenced !== false) return false;
    for (const { partitions } of this.#options.cluster.image.topics()) {
      if (partitions.some(({ isr, replicas }) => replicas.includes(id) && !isr.includes(id))) return false;
    }
    return true;
  }

  /** The last in-sync replica may hold the only copy of some records in memory. */
  #isAloneInSync({ id }: Machine): boolean {
    // A fenced broker that was alone in the ISR is the only eligible one.
    const isLast = ({ eligibleLeaderReplicas, isr, replicas }: PartitionImage) =>
      replicas.length > 1 && (isr.length > 0 ? isr : eligibleLeaderReplicas).join() === String(id);
    for (const { partitions } of this.#options.cluster.image.topics()) {
      if (partitions.some(isLast)) return true;
    }
    return false;
  }

  #takeDown(node: Machine, downMs: number, how: () => void): void {
    if (this.#down.has(node) || !node.isUp) return;
    if (this.#options.losesMemory && this.#options.cluster.nodes.some((one) => one === node)) {
      if (this.#dead !== null && this.#dead !== node && !this.#isEverywhereInSync(this.#dead)) return;
      if (this.#isAloneInSync(node)) return; // others may have been stopped
      this.#dead = node;
    }
    this.#down.add(node);
    if (!this.#options.losesMemory) node.watch.crashing(node.store);
    how();
    this.#after(downMs, () => this.#bringBack(node));
  }

  #stop(node: Machine): void {
    if (this.#down.has(node) || !node.isRunning) return;
    this.#down.add(node);
    node
      .stop()
      .then(() => this.#bringBack(node))
      .catch(this.#options.failed);
  }

  #bringBack(node: Machine): void {
    if (!this.#down.delete(node)) return;
    this.#tell(`start ${node.name}`);
    node.powerOn();
    node.start().catch(this.#options.failed);
  }

  #tell(line: string): void {
    this.count++;
    this.#options.tell(line);
  }
}
