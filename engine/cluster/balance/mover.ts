import { isTransient } from "../client/described_quorum.ts";
import { isSameData } from "../../core/base/same_data.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Clock } from "../../io/clock.ts";
import { CORDONED } from "../metadata/plans/placement.ts";
import type { BalanceAdmin, StoredReplicas } from "./balance_admin.ts";
import { neededRate } from "./copy_pace.ts";
import type { Copy } from "./copy_pace.ts";
import { addedBy, copiedBytes, keyOf } from "./layout.ts";
import type { Move } from "./layout.ts";
import { misfitText } from "./plan_space.ts";
import type { Misfit } from "./plan_space.ts";
import { SpaceCheck } from "./space_check.ts";
import { largestSizes } from "./survey.ts";
import { clearThrottles, throttleBroker, throttleReplicas } from "./throttles.ts";
import type { Rebalancer } from "./throttles.ts";

export interface MoveProgress {
  readonly copiedBytes: number;
  readonly totalBytes: number;
  readonly partitionsLeft: number;
}

export interface MoverOptions {
  readonly admin: BalanceAdmin;
  readonly clock: Clock;
  /** Rejects to end the run. */
  readonly sleep: (ms: number) => Promise<void>;
  readonly rebalancer: Rebalancer;
  /** The bytes per second that each broker copies for its new replicas. With Infinity, no config is read or set. */
  readonly rate: number;
  /** The rate stays even if the copies cannot catch up with their producers. */
  readonly isRateFixed?: boolean;
  readonly movesAtOnce: number;
  readonly silenceMsMax: number;
  readonly progress: (progress: MoveProgress) => void;
  readonly warn: (text: string) => void;
}

export const MOVES_AT_ONCE = 32;
export const SILENCE_MS_MAX = 300_000;
const POLL_MS = 250;
const PACE_MS = 10_000;
/** A controller accepts at most 10,000 records in one operation. */
const CHANGES_AT_ONCE = 1_000;
/** A throttled follower fetches up to this much at once, and is then silent until the rate has paid for it. */
const FETCH_BYTES = 10 * 2 ** 20;
/** A replica that has only just joined the ISR, or a broker with stale metadata, can make one election miss. */
const ELECTION_ROUNDS = 8;

/**
 * Mover: carries out a plan, a few partitions at a time, and then elects the preferred leaders.
 *
 * Invariants:
 *  M1  a move replaces replicas one for one, and the controller drops the old ones only once the new ones are in
 *      sync. So no move shrinks an ISR, or takes a partition below min.insync.replicas
 *  M2  a move is throttled and marked before it starts, so that a later run can resume it (throttles.ts)
 *  M3  no move starts while a broker that is to keep or get a replica is down or somebody else's reassignment runs
 *  M4  a move starts only if its new replicas fit on their disks, beside those that are still being copied
 *
 * Owner: one run. Errors: UsageError after `silenceMsMax` without progress; whatever the cluster refuses.
 */
export class Mover {
  readonly #options: MoverOptions;
  #waiting: readonly Move[];
  readonly #reorders: readonly Move[];
  readonly #active: Map<string, Move>;
  /** Moves whose request got no response. They may or may not have started. */
  readonly #unconfirmed = new Set<string>();
  readonly #involved: ReadonlySet<number>;
  /** Topics whose throttled replicas are out of date. */
  readonly #staleTopics = new Set<string>();
  /** By broker. Null where an operator's rate applies. */
  readonly #rates = new Map<number, number | null>();
  readonly #paces = new Map<number, { readonly atMs: number; readonly copies: ReadonlyMap<string, Copy> }>();
  #finishedBytes = 0;
  #lastCopied = 0;
  #progressMs: number;
  #obstacle: string | null = null;
  readonly #space: SpaceCheck;
  #misfit: Misfit | null = null;

  /** `resumed` are the running moves of an earlier run. */
  constructor(options: MoverOptions, moves: readonly Move[], resumed: readonly Move[]) {
    this.#options = options;
    this.#space = new SpaceCheck(options.admin);
    this.#waiting = moves.filter((move) => addedBy(move).length > 0);
    this.#reorders = moves.filter((move) => addedBy(move).length === 0);
    this.#active = new Map(resumed.map((move) => [keyOf(move), move]));
    this.#involved = new Set([...moves, ...resumed].flatMap(({ to }) => to));
    this.#progressMs = options.clock.monotonicMs();
  }

  async run(): Promise<void> {
    const { admin } = this.#options;
    await this.moveReplicas();
    await this.#repeat(() => clearThrottles(admin).then(() => true));
    for (let at = 0; at < this.#reorders.length; at += CHANGES_AT_ONCE) {
      await this.#repeat(() => this.#reorder(this.#reorders.slice(at, at + CHANGES_AT_ONCE)));
    }
    let rounds = 0;
    await this.#repeat(async () => (await this.#elect()) || ++rounds === ELECTION_ROUNDS);
  }

  /** The first part of `run`. */
  async moveReplicas(): Promise<void> {
    await this.#repeat(() => this.#step());
    await this.#options.sleep(POLL_MS); // brokers must have seen the last moves finish
  }

  /** Calls `attempt` until it returns true, also across controller failovers and lost connections. */
  async #repeat(attempt: () => Promise<boolean>): Promise<void> {
    const { clock, rate, silenceMsMax, sleep } = this.#options;
    for (;;) {
      try {
        if (await attempt()) break;
      } catch (error) {
        if (!isTransient(error) && !isStillCordoned(error)) throw error;
        this.#obstacle = error.message;
      }
      const silentMs = clock.monotonicMs() - this.#progressMs;
      if (silentMs > silenceMsMax + (FETCH_BYTES * 1_000) / rate) {
        const stuck = `${[...this.#active.keys()].slice(0, 3).join(", ")} did not catch up`;
        const reason = this.#obstacle ?? (this.#misfit === null ? stuck : misfitText(this.#misfit));
        throw new UsageError(`the rebalance made no progress for ${Math.round(silentMs / 1_000)} s: ${reason}`);
      }
      await sleep(POLL_MS);
    }
    this.#progressMs = clock.monotonicMs();
  }

  async #step(): Promise<boolean> {
    const { admin, clock, movesAtOnce } = this.#options;
    const running = new Set((await admin.reassignments()).map(keyOf));
    for (const [key, move] of this.#active) {
      const wasUnconfirmed = this.#unconfirmed.delete(key);
      if (running.has(key)) continue;
      this.#active.delete(key);
      this.#staleTopics.add(move.topic);
      if (wasUnconfirmed) {
        this.#waiting = [move, ...this.#waiting];
      } else {
        this.#finishedBytes += copiedBytes([move]);
        this.#progressMs = clock.monotonicMs();
      }
    }
    const inService = await this.#findObstacle(running);
    // A resumed partition can have a second move in the plan, which waits for the first.
    const room = this.#obstacle === null ? Math.max(0, movesAtOnce - this.#active.size) : 0;
    const due = room === 0 ? [] : this.#waiting.filter((move) => !this.#active.has(keyOf(move)));
    const { fitting, misfit } = await this.#space.admit([...this.#active.values()], due, room); // M4
    this.#noteMisfit(this.#active.size + fitting.length === 0 ? misfit : null);
    await this.#start(fitting, inService);
    await this.#measure(inService);
    return this.#active.size + this.#waiting.length === 0;
  }

  /** Only of a move that holds up the run. The space of a finished move returns when its old replica is deleted. */
  #noteMisfit(misfit: Misfit | null): void {
    const isNew = misfit !== null && this.#misfit === null;
    this.#misfit = misfit;
    if (isNew) this.#options.warn(`the next move waits for disk space: ${misfitText(misfit)}`);
  }

  /** M3. Returns the brokers in service. */
  async #findObstacle(running: ReadonlySet<string>): Promise<ReadonlySet<number>> {
    const brokers = await this.#options.admin.brokers();
    const inService = new Set(brokers.filter(({ isFenced }) => !isFenced).map(({ id }) => id));
    const [down] = this.#involved.difference(inService);
    const [foreign] = running.difference(new Set(this.#active.keys()));
    const obstacle =
      down !== undefined
        ? `broker ${down} is down`
        : foreign !== undefined
          ? `somebody else is reassigning ${foreign}`
          : null;
    if (obstacle !== null && obstacle !== this.#obstacle)
      this.#options.warn(`no further moves start while ${obstacle}`);
    this.#obstacle = obstacle;
    return inService;
  }

  async #start(next: readonly Move[], inService: ReadonlySet<number>): Promise<void> {
    const { admin, rate } = this.#options;
    const moves = await this.#stillValid(next);
    if (rate !== Infinity) await this.#throttle(moves, inService);
    const taken = new Set(next);
    if (taken.size > 0) this.#waiting = this.#waiting.filter((move) => !taken.has(move));
    if (moves.length === 0) return;
    for (const move of moves) {
      this.#active.set(keyOf(move), move);
      this.#unconfirmed.add(keyOf(move));
    }
    await admin.reassign(moves);
    this.#unconfirmed.clear();
  }

  async #throttle(moves: readonly Move[], inService: ReadonlySet<number>): Promise<void> {
    const { admin, rate, rebalancer, warn } = this.#options;
    const all = [...this.#active.values(), ...moves];
    for (const id of new Set(all.flatMap(addedBy))) {
      if (this.#rates.has(id) || !inService.has(id)) continue;
      const isOwn = await throttleBroker(admin, id, rate);
      this.#rates.set(id, isOwn ? rate : null);
      if (!isOwn) warn(`broker ${id} has its own follower.replication.throttled.rate, which applies instead`);
    }
    for (const { topic } of moves) this.#staleTopics.add(topic);
    await throttleReplicas(admin, this.#staleTopics, all, rebalancer);
    this.#staleTopics.clear();
  }

  /** Drops moves whose partition was deleted or reassigned after the plan was made. */
  async #stillValid(moves: readonly Move[]): Promise<Move[]> {
    if (moves.length === 0) return [];
    const { admin, sleep } = this.#options;
    const unchanged = async (): Promise<Move[]> => {
      const partitions = await admin.partitions([...new Set(moves.map(({ topic }) => topic))]);
      const replicas = new Map(partitions.map((each) => [keyOf(each), each.replicas]));
      return moves.filter((move) => isSameData(replicas.get(keyOf(move)), move.from));
    };
    const valid = await unchanged();
    if (valid.length === moves.length) return valid;
    await sleep(POLL_MS); // the broker that responded may not have seen a resumed move finish
    return unchanged();
  }

  async #measure(inService: ReadonlySet<number>): Promise<void> {
    const { admin, clock, progress } = this.#options;
    const moves = [...this.#active.values()];
    const stored = new Map<number, StoredReplicas>();
    for (const id of new Set(moves.flatMap(({ from, to }) => [...from, ...to])).intersection(inService)) {
      stored.set(id, await admin.stored(id, moves));
    }
    const sizes = largestSizes(stored.values());
    let copied = this.#finishedBytes;
    let total = this.#finishedBytes + copiedBytes(this.#waiting);
    for (const [id, { sizes: own }] of stored) {
      const copies = new Map<string, Copy>();
      for (const key of moves.filter((move) => addedBy(move).includes(id)).map(keyOf)) {
        const copy = { sourceBytes: sizes.get(key) ?? 0, copiedBytes: own.get(key) ?? 0 };
        copies.set(key, copy);
        copied += copy.copiedBytes;
        total += copy.sourceBytes;
      }
      await this.#keepPace(id, copies);
    }
    // Producers keep a new replica growing even when its move cannot finish, so growth counts only without an obstacle.
    const isCopying =
      this.#obstacle === null ? copied !== this.#lastCopied : copied > this.#lastCopied && copied < total;
    if (isCopying) this.#progressMs = clock.monotonicMs();
    this.#lastCopied = copied;
    progress({ copiedBytes: copied, totalBytes: total, partitionsLeft: moves.length + this.#waiting.length });
  }

  async #keepPace(id: number, copies: ReadonlyMap<string, Copy>): Promise<void> {
    const { admin, clock, warn } = this.#options;
    if (this.#options.rate === Infinity) return;
    const before = this.#paces.get(id);
    const atMs = clock.monotonicMs();
    if (before !== undefined && before.copies.size > 0 && atMs - before.atMs < PACE_MS) return;
    this.#paces.set(id, { atMs, copies });
    if (before === undefined || before.copies.size === 0 || this.#obstacle !== null) return;
    const own = this.#rates.get(id) ?? null;
    const rate = own ?? this.#options.rate;
    const needed = neededRate(rate, before.copies, copies, atMs - before.atMs);
    if (needed === rate) return;
    const problem = `producers write about as fast as broker ${id} copies, or faster`;
    if (own === null) return warn(`${problem}: raise its follower.replication.throttled.rate`);
    if (this.#options.isRateFixed === true) return warn(`${problem}: run the command again with a higher --throttle`);
    await throttleBroker(admin, id, needed);
    this.#rates.set(id, needed);
    warn(`${problem}: its throttle is raised to ${needed} bytes per second`);
  }

  async #reorder(moves: readonly Move[]): Promise<boolean> {
    const valid = await this.#stillValid(moves);
    if (valid.length > 0) await this.#options.admin.reassign(valid);
    await this.#options.sleep(POLL_MS); // the election reads the new order from a broker
    return true;
  }

  /** Returns true if no election was needed. */
  async #elect(): Promise<boolean> {
    const { admin } = this.#options;
    const due = (await admin.partitions(null)).filter(
      ({ isr, leader, replicas }) => leader !== replicas[0] && isr.includes(replicas[0]!),
    );
    for (let at = 0; at < due.length; at += CHANGES_AT_ONCE)
      await admin.electPreferred(due.slice(at, at + CHANGES_AT_ONCE));
    return due.length === 0;
  }
}

/** The controller learns only from its next heartbeat that a broker was undrained. */
function isStillCordoned(error: unknown): error is Error {
  return error instanceof Error && error.message.includes(CORDONED);
}
