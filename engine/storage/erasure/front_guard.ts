/** Lets the database save what is still in force, such as an expiry, before the log start passes its record. */
import type { Uuid } from "../../core/base/uuid.ts";
import type { ExpiryClock } from "../../io/expiry_clock.ts";

/** Resolves to null once the records below `end` may go, or to the reason why they may not yet. */
export type FrontGuard = (end: number) => Promise<string | null>;
type GuardedLog = { readonly partition: number; readonly topicId: Uuid };
type Guards = (log: GuardedLog) => FrontGuard | null;

/** By the clock of retention, which all directories of a node share. */
const OF_NODES = new WeakMap<ExpiryClock, Guards>();

export function setFrontGuards(node: ExpiryClock, guards: Guards): void {
  OF_NODES.set(node, guards);
}

/** Null if the log needs none. */
export function frontGuardOf(node: ExpiryClock, log: GuardedLog): FrontGuard | null {
  return OF_NODES.get(node)?.(log) ?? null;
}
