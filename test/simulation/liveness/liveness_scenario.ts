/** One run of the liveness mode: a fault is never healed, and the rest of the cluster must commit and keep still. */
import type { Logger } from "../../../engine/io/logger.ts";
import { Chance } from "../../support/chance.ts";
import { AILMENTS } from "./ailments.ts";
import type { Ailment } from "./ailments.ts";
import { Ward } from "./ward.ts";

export interface LivenessOptions {
  readonly seed: number;
  /** The seed chooses what is absent. */
  readonly ailment?: string | undefined;
  readonly brokers?: number | undefined;
  readonly isOnController?: boolean;
  readonly tell?: (line: string) => void;
  /** Also tells what the nodes log. */
  readonly isVerbose?: boolean;
}

/** The cluster has this long to route around the victim, and is then watched. */
const SETTLE_MS = 10_000;
const WATCH_MS = 20_000;
const PROBATION_MS = 10_000;
/** The active controller has to be replaced first. */
const CONTROLLER_MS = 1_000;

/** Throws if a bound is missed. */
export function runLiveness(options: LivenessOptions): void {
  const { seed, tell = () => {} } = options;
  const chance = new Chance(Bun.hash.xxHash32(`liveness ${seed}`));
  const names = Object.keys(AILMENTS);
  const { ailment: name = names[seed % names.length]!, brokers = chance.one([3, 3, 5]) } = options;
  const ailment = AILMENTS[name]!;
  const place = options.isOnController ?? ailment.isOnController;
  const isApart = ailment.ward?.isApart ?? (place === undefined && chance.is(0.25));
  const isOnController = !isApart && (place ?? chance.is(0.4));
  let beganMs = Infinity;
  const stamped = (atMs: number, what: string) => tell(`${String(Math.round(atMs - beganMs)).padStart(6)} ms  ${what}`);
  const logger = (node: string): Logger => {
    const log: Logger["info"] = (message, fields) =>
      beganMs < Infinity && stamped(ward.nowMs, `  ${node}: ${message} ${JSON.stringify(fields ?? {})}`);
    return { debug: () => {}, info: log, warn: log, error: log };
  };
  const ward: Ward = new Ward({
    seed,
    brokers,
    isApart,
    controllers: isApart ? 3 : chance.one([3, brokers]),
    hasChangeableVoters: chance.is(0.5),
    fetchingBrokers: chance.is(0.25) ? [1 + chance.below(brokers)] : [],
    ...(options.isVerbose === true && { logger }),
    ...ailment.ward,
  });
  const { active, nodes } = ward.cluster;
  const victim = isOnController ? active! : chance.one(nodes.filter((node) => node !== active));
  tell(`${name} at node ${victim.id} of ${nodes.length}; node ${active!.id} is the active controller`);
  ailment.prepare?.(ward, victim);
  ward.advance(chance.below(1_000));
  beganMs = ward.nowMs;
  try {
    watch(ward, ailment, victim.id, isOnController ? CONTROLLER_MS : 0);
  } catch (error) {
    throw new Error(`${name}: ${(error as Error).message}`, { cause: error });
  } finally {
    for (const { atMs, what } of ward.changes) stamped(atMs, what);
  }
}

function watch(ward: Ward, ailment: Ailment, victimId: number, extraMs: number): void {
  const { heals, isHarmless, moveMsMax, othersWaitMsMax = Infinity, waitMsMax = Infinity } = ailment;
  const beganMs = ward.nowMs;
  const healthyMs = ward.longestWaitMs(beganMs - 2_000);
  const healthyP99Ms = ward.p99WaitMs(beganMs - 2_000);
  const leaders = ward.partitions.map(({ leader }) => leader);
  ailment.begin(ward, ward.node(victimId));
  if (moveMsMax !== undefined) {
    ward.until(() => ward.partitions.every(({ leader }) => leader !== victimId), moveMsMax + extraMs);
  }
  ward.advance(beganMs + SETTLE_MS + WATCH_MS - ward.nowMs);
  const settledMs = beganMs + SETTLE_MS;
  const stillFromMs = isHarmless ? 0 : settledMs + (heals ? PROBATION_MS : 0);
  if (heals && !ward.isWhole) throw new Error("a replica has not returned to its ISR");
  const late = ward.changes.find(({ atMs }) => atMs >= stillFromMs);
  if (late !== undefined) throw new Error(`after ${Math.round(late.atMs - beganMs)} ms, ${late.what}`);
  const othersMs = ward.longestWaitMs(beganMs, (partition) => leaders[partition] !== victimId);
  requireWithin("where others lead", othersMs, othersWaitMsMax + extraMs);
  const anyMs = ward.longestWaitMs(beganMs, (partition) => !isUntold(ward, partition, leaders[partition]!));
  requireWithin("on some partition", anyMs, waitMsMax + extraMs);
  if (!isHarmless) {
    requireWithin("at the p99 after 10 s", ward.p99WaitMs(settledMs), 2 * healthyP99Ms);
    // This is the longest of ten times as many acks, and a fetching follower can take three rounds for one.
    requireWithin("after 10 s", ward.longestWaitMs(settledMs), 3 * healthyMs);
  }
  const lost = ward.lostValues();
  if (lost.length > 0) throw new Error(`${lost.length} acknowledged records are lost`);
}

/** A leader without metadata learns of its successor only by a stream. Otherwise its producers have to time out. */
function isUntold(ward: Ward, partition: number, leaderId: number): boolean {
  const lacksStreams = (id: number) => ward.node(id).store?.config.flag("replica.stream.enable") === false;
  return ward.cluster.image.brokers.get(leaderId)!.fenced && ward.partitions[partition]!.replicas.some(lacksStreams);
}

function requireWithin(where: string, ms: number, msMax: number): void {
  if (ms > msMax) throw new Error(`${where}, an ack took ${ms} ms, and ${msMax} are allowed`);
}
