/**
 * A heartbeat repeats a broker's reports about its replicas. Too many for one request are sent a page at a time, in
 * rotation, together with the number of pages.
 */
export const PAGE_REPORTS_MAX = 5_000;

export interface Page<Item> {
  readonly items: readonly Item[];
  readonly pageCount: number;
}

/** The page for a broker's heartbeat number `turn`. */
export function pageOf<Item>(all: readonly Item[], turn: number): Page<Item> {
  const pageCount = Math.max(1, Math.ceil(all.length / PAGE_REPORTS_MAX));
  const start = (turn % pageCount) * PAGE_REPORTS_MAX;
  return { items: all.slice(start, start + PAGE_REPORTS_MAX), pageCount };
}

/** What a broker's latest pages say. A list of one page replaces all earlier ones. */
export class ReportPages<Report> {
  /** Newest first. */
  #pages: ReadonlyMap<string, Report>[] = [];
  #pageCount = 1;

  /** A report that is missing may be on a page that has not arrived. */
  get isPartial(): boolean {
    return this.#pageCount > 1;
  }

  /** Keeps two rotations, because a heartbeat may be lost and reports move between pages. */
  take(page: ReadonlyMap<string, Report>, pageCount: number): void {
    this.#pageCount = Math.max(1, Math.min(pageCount, PAGES_MAX));
    this.#pages = [page, ...(this.isPartial ? this.#pages.slice(0, 2 * this.#pageCount - 1) : [])];
  }

  get(key: string): Report | undefined {
    for (const page of this.#pages) {
      const report = page.get(key);
      if (report !== undefined) return report;
    }
    return undefined;
  }

  newest(): IteratorObject<Report> {
    return (this.#pages[0] ?? new Map<string, Report>()).values();
  }

  /** Those of the last rotation. */
  all(): Report[] {
    return this.#pages.slice(0, this.#pageCount).flatMap((page) => [...page.values()]);
  }
}

/** Bounds the controller's memory, whatever a heartbeat claims. */
const PAGES_MAX = 200;
