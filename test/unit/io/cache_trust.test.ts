import { expect, test } from "bun:test";
import { CacheTrust, TRUST_MS } from "../../../engine/io/system/cache_trust.ts";
import { WATCHES_MAX, WATCH_IDLE_MS } from "../../../engine/io/system/open_watches.ts";
import { EAGAIN } from "../../../native/errno.ts";
import type { Native } from "../../../native/native.ts";

/** A watch's id is its file's descriptor. */
class Kernel {
  readonly watched = new Set<number>();
  readonly events: number[] = [];
  watchers = 0;
  readonly native = {
    openWatcher: () => ++this.watchers,
    close: () => this.watchers--,
    watchOpens: (_: number, fd: number) => (this.watched.add(fd), fd),
    unwatchOpens: (_: number, id: number) => Number(this.watched.delete(id)),
    nextEndedWatch: () => this.events.shift() ?? -EAGAIN,
  } as unknown as Native;

  watch(fd: number, nowMs = 0): CacheTrust {
    const trust = new CacheTrust(this.native, nowMs);
    trust.watch(fd);
    return trust;
  }
}

test("without a watch trust lapses every period, which a slow read lengthens", () => {
  const trust = new CacheTrust(new Kernel().native, 0);
  expect([999, 1_000, 1_999, 2_000].map((ms) => trust.hasLapsed(ms))).toEqual([false, true, false, true]);
  trust.noteRead(2_000);
  expect([18_999, 19_000, 20_000].map((ms) => trust.hasLapsed(ms))).toEqual([false, true, true]);
});

test("an open ends the trust in its file, even if a new watch is asked for first", () => {
  const kernel = new Kernel();
  const opened = kernel.watch(1);
  const other = kernel.watch(2);
  kernel.events.push(1);
  expect(other.hasLapsed(TRUST_MS)).toBe(false);
  opened.watch(1);
  expect(opened.hasLapsed(TRUST_MS)).toBe(true);
  opened.watch(1);
  expect(opened.hasLapsed(2 * TRUST_MS)).toBe(false);
});

test("lost events end the trust in every file", () => {
  const kernel = new Kernel();
  const trusts = [kernel.watch(1), kernel.watch(2)];
  kernel.events.push(0);
  expect(trusts.map((trust) => trust.hasLapsed(TRUST_MS))).toEqual([true, true]);
});

test("watches are bounded, idle ones make room, and the last file closes the descriptor", () => {
  const kernel = new Kernel();
  const trusts = Array.from({ length: WATCHES_MAX + 1 }, (_, index) => kernel.watch(index + 1));
  expect([trusts[0]!, trusts.at(-1)!].map((trust) => trust.hasLapsed(TRUST_MS))).toEqual([false, true]);
  trusts.push(kernel.watch(5_000, WATCH_IDLE_MS));
  const lapsed = [trusts[0]!, trusts[1]!, trusts.at(-1)!].map((trust) => trust.hasLapsed(2 * WATCH_IDLE_MS));
  expect(lapsed).toEqual([false, true, false]);
  expect([kernel.watchers, kernel.watched.size]).toEqual([1, WATCHES_MAX]);
  for (const trust of trusts) trust.close();
  expect([kernel.watchers, kernel.watched.size]).toEqual([0, 0]);
});

test("an open ends the trust at once, but only once in a period, so that readers make progress", () => {
  const kernel = new Kernel();
  const trust = kernel.watch(1);
  const lapsed = [10, 20, 30, 10 + TRUST_MS].map((ms) => {
    kernel.events.push(1);
    const hasLapsed = trust.hasLapsed(ms);
    trust.watch(1);
    return hasLapsed;
  });
  expect(lapsed).toEqual([true, false, false, true]);
});
