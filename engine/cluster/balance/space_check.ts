import type { BalanceAdmin, StoredReplicas } from "./balance_admin.ts";
import { addedBy, keyOf } from "./layout.ts";
import type { Move } from "./layout.ts";
import { planSpace } from "./plan_space.ts";
import type { BrokerSpace, Misfit, SpacePlan, VolumeSpace } from "./plan_space.ts";
import { largestSizes } from "./survey.ts";

/**
 * SpaceCheck: asks the brokers for their free space and for the present size of partitions, before moves start.
 *
 * Owner: one run of moves. Errors: those of the BalanceAdmin.
 */
export class SpaceCheck {
  readonly #admin: BalanceAdmin;
  /** A partition can grow or shrink a lot between the plan and its move. */
  readonly #sizes = new Map<string, number>();
  /** For a broker that misses one request. */
  readonly #lastVolumes = new Map<number, readonly VolumeSpace[]>();

  constructor(admin: BalanceAdmin) {
    this.#admin = admin;
  }

  /** See `planSpace`. The fitting moves are objects of `due`. */
  async admit(running: readonly Move[], due: readonly Move[], countMax: number): Promise<SpacePlan> {
    if (countMax <= 0 || due.length === 0) return { fitting: [], misfit: null };
    const before = await this.#ask(running, due);
    const likely = this.#plan(before, running, due, countMax).fitting;
    const candidates = likely.length > 0 ? likely : due.slice(0, countMax);
    return this.#plan(await this.#ask([...running, ...candidates], []), running, candidates, countMax);
  }

  /** The first of the moves that would not fit even if it ran alone. */
  async misfitAmong(moves: readonly Move[]): Promise<Misfit | null> {
    const brokers = await this.#ask([], moves);
    return moves.map((move) => planSpace(brokers, [], [move], 1).misfit).find((each) => each !== null) ?? null;
  }

  #plan(
    brokers: ReadonlyMap<number, BrokerSpace>,
    running: readonly Move[],
    due: readonly Move[],
    countMax: number,
  ): SpacePlan {
    const resized = (move: Move): Move => ({ ...move, bytes: this.#sizes.get(keyOf(move)) ?? move.bytes });
    const originals = new Map(due.map((move) => [resized(move), move]));
    const { fitting, misfit } = planSpace(brokers, running.map(resized), [...originals.keys()], countMax);
    return { fitting: fitting.map((move) => originals.get(move)!), misfit };
  }

  /** Asks for the sizes of `measured`, and for the space on the targets of both lists. */
  async #ask(measured: readonly Move[], others: readonly Move[]): Promise<Map<number, BrokerSpace>> {
    const ids = new Set([...measured.flatMap(({ from, to }) => [...from, ...to]), ...others.flatMap(addedBy)]);
    const brokers = new Map<number, BrokerSpace>();
    const stored: StoredReplicas[] = [];
    for (const { id, isFenced, machine } of await this.#admin.brokers()) {
      if (isFenced || !ids.has(id)) continue;
      const own = await this.#admin.stored(id, measured);
      stored.push(own);
      if (own.volumes !== undefined) this.#lastVolumes.set(id, own.volumes);
      brokers.set(id, { machine, sizes: own.sizes, volumes: this.#lastVolumes.get(id) ?? [] });
    }
    for (const [key, bytes] of largestSizes(stored)) this.#sizes.set(key, bytes);
    return brokers;
  }
}
