import { UsageError } from "../../core/model/errors.ts";

const SIZE_UNITS: Readonly<Record<string, number>> = {
  "": 1, b: 1, k: 2 ** 10, kb: 2 ** 10, kib: 2 ** 10, m: 2 ** 20, mb: 2 ** 20, mib: 2 ** 20,
  g: 2 ** 30, gb: 2 ** 30, gib: 2 ** 30,
};
const TIME_UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, "": 1000, m: 60_000, min: 60_000 };

/** "100", "16k", "1MiB": powers of 1024. `flag` is named when the text is no size. */
export function parseBytes(flag: string, text: string): number {
  const value = parseUnit(text, SIZE_UNITS);
  if (value === null || !Number.isSafeInteger(value) || value < 1) {
    throw new UsageError(`--${flag} ${text}: give a size such as 100, 16k or 1MiB`);
  }
  return value;
}

/** "10s", "500ms", "2m"; a bare number is seconds. In milliseconds. */
export function parseDurationMs(flag: string, text: string): number {
  const value = parseUnit(text, TIME_UNITS_MS);
  if (value === null) throw new UsageError(`--${flag} ${text}: give a time such as 10s, 500ms or 2m`);
  return value;
}

function parseUnit(text: string, units: Readonly<Record<string, number>>): number | null {
  const match = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/i.exec(text.trim());
  const unit = match === null ? undefined : units[match[2]!.toLowerCase()];
  return match === null || unit === undefined ? null : Number(match[1]) * unit;
}

/** Three digits that matter: 1,234,567; 45.6; 0.0789. */
export function shortNumber(value: number): string {
  if (!Number.isFinite(value)) return "-";
  const size = Math.abs(value);
  if (size >= 100) return Math.round(value).toString().replace(/\B(?=(\d{3})+$)/g, ",");
  if (size === 0) return "0";
  return String(Number(value.toPrecision(3)));
}

/** `one` is the word for a single thing: "1 node", "3 nodes". */
export function counted(count: number, one: string): string {
  return `${shortNumber(count)} ${one}${count === 1 ? "" : "s"}`;
}

export function bytesText(bytes: number): string {
  const steps = [["GiB", 2 ** 30], ["MiB", 2 ** 20], ["KiB", 2 ** 10]] as const;
  const step = steps.find(([, size]) => bytes >= size);
  return step === undefined ? `${bytes} B` : `${shortNumber(bytes / step[1])} ${step[0]}`;
}

/** Milliseconds in the unit that a person would choose. */
export function millisText(ms: number): string {
  if (Number.isNaN(ms)) return shortNumber(ms);
  if (ms < 1) return `${shortNumber(ms * 1000)} us`;
  return ms < 1000 ? `${shortNumber(ms)} ms` : `${shortNumber(ms / 1000)} s`;
}
