import type { Cluster } from "../../cluster/client/cluster.ts";
import type { ListQuery, Listed } from "./browser/list_api.ts";
import type { RequestContext } from "./request_context.ts";
import type { Clock } from "../../io/clock.ts";
import { sortSteps } from "../../core/base/sort_steps.ts";
import { requestTurn } from "../../server/kafka/turns.ts";

export const ROWS_MAX = 50;
const FRESH_MS = 700;

/** Returns the last page if `wanted` is past the end of the list. */
export function pageOf<Row>(all: readonly Row[], wanted: number): Listed<Row> {
  const skip = wanted < all.length ? wanted : Math.max(0, Math.ceil(all.length / ROWS_MAX) - 1) * ROWS_MAX;
  return { total: all.length, skip, rowsMax: ROWS_MAX, rows: all.slice(skip, skip + ROWS_MAX) };
}

/** `rows` must be sorted by name. Unknown values sort last. */
export async function sorted<Row>(
  clock: Clock,
  rows: readonly Row[],
  { descending, sort }: ListQuery,
  figureOf: (row: Row) => number | null,
): Promise<readonly Row[]> {
  if (sort === "name") return descending ? rows.toReversed() : rows;
  const keyed = await requestTurn(clock).map(rows, (row) => {
    const figure = figureOf(row);
    return { row, key: figure === null ? Number.MAX_VALUE : descending ? -figure : figure };
  });
  const steps = sortSteps(keyed, (one, other) => one.key - other.key);
  return (await requestTurn(clock).finish(steps)).map(({ row }) => row);
}

/** Returns null if any value is unknown. */
export function sumOf(figures: readonly (number | null)[]): number | null {
  return figures.includes(null) ? null : figures.reduce<number>((sum, each) => sum + each!, 0);
}

interface Measured<Value> {
  readonly value: Value;
  readonly atMs: number;
}

/** Caches statistics that take requests to compute. Each user's cache lives as long as their connections. */
export class Figures<Value> {
  readonly #known = new WeakMap<Cluster, Map<string, Measured<Value>>>();

  last(context: RequestContext, key: string): Measured<Value> | undefined {
    return this.#known.get(context.cluster)?.get(key);
  }

  /** Callers that need thousands of entries pass a longer `lifeMs` to bound the load. */
  isStale(context: RequestContext, key: string, lifeMs: number): boolean {
    const atMs = this.last(context, key)?.atMs ?? -Infinity;
    return context.clock.monotonicMs() - atMs > Math.max(FRESH_MS, lifeMs);
  }

  keep({ clock, cluster }: RequestContext, key: string, value: Value): void {
    const known = this.#known.get(cluster) ?? new Map<string, Measured<Value>>();
    this.#known.set(cluster, known.set(key, { value, atMs: clock.monotonicMs() }));
  }
}
