import { UsageError } from "../../core/model/errors.ts";

/** Validates an argument from untyped callers. Throws UsageError. */
export function requireWhole(name: string, value: number, min: number, max = Infinity): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return;
  const range = max === Infinity ? `of at least ${min}` : `from ${min} to ${max}`;
  const unknown: unknown = value;
  const given =
    typeof unknown === "bigint" ? `${unknown}n` : typeof unknown === "number" ? value : JSON.stringify(value);
  throw new UsageError(`${name}: give a whole number ${range}, not ${given}`);
}
