/** Simulated processes share the state of the real one, and their end frees none of it. */
import { MEMTABLES, MemtableBudget } from "../../engine/database/keys/memtable_budget.ts";

/**
 * Gives the key indexes a budget of their own until the result is disposed. The index of a killed process is never
 * closed, and the real budget would keep it, and through it the whole run.
 */
export function separateMemtables(): Disposable {
  const budget = new MemtableBudget();
  MEMTABLES.hold = (owner, bytes) => budget.hold(owner, bytes);
  return { [Symbol.dispose]: () => void Reflect.deleteProperty(MEMTABLES, "hold") };
}
