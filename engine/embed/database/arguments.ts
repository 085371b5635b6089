/** Validates arguments for callers without a type checker. All functions throw UsageError. */
import { UsageError } from "../../core/model/errors.ts";
import { requireLocalPath } from "../local_path.ts";
import type { ProgressOption } from "./repair/api.ts";

export function requireCount(name: string, value: number | undefined, min = 0): void {
  if (value === undefined || (Number.isSafeInteger(value) && value >= min)) return;
  throw new UsageError(`${name} ${String(value)}: give a whole number, from ${min}`);
}

export function requireFlag(name: string, value: boolean | undefined): void {
  if (value !== undefined && typeof value !== "boolean") throw new UsageError(`${name}: give true or false`);
}

export function millisecondsOf(name: string, time: Date | number): number {
  const ms = typeof time === "number" ? time : time?.getTime?.();
  if (Number.isFinite(ms)) return Math.max(0, Math.ceil(ms));
  throw new UsageError(`${name} ${String(time)}: give a Date, or milliseconds since 1970`);
}

export function requireAtMostOne<Options extends object>(options: Options, names: readonly (keyof Options)[]): void {
  const given = names.filter((name) => options[name] !== undefined);
  if (given.length > 1) throw new UsageError(`${given.join(" and ")} cannot be combined: give one of them`);
}

export function listOf<Item>(items: Item | readonly Item[]): readonly Item[] {
  return Array.isArray(items) ? items : [items as Item];
}

export function requireDirectory(dir: string, example: string): void {
  if (typeof dir !== "string" || dir === "") throw new UsageError(`give the path of the data directory: ${example}`);
  requireLocalPath(dir);
}

export function progressOf({ onProgress }: ProgressOption): (step: string, done: number, total: number) => void {
  if (onProgress !== undefined && typeof onProgress !== "function") throw new UsageError("onProgress: give a function");
  return (step, done, total) => onProgress?.({ step, done, total });
}
