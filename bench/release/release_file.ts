/** One release's figures: a file in bench/results, of which everything that people read is made. */
import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { Line } from "../load/lines.ts";
import type { MachineFacts } from "../load/machine.ts";
import type { Outcome } from "../load/report.ts";

export interface Measurement {
  readonly scenario: string;
  readonly about: string;
  readonly machine: MachineFacts;
  /** What repeats it. */
  readonly commandLine: string;
  readonly tookSeconds: number;
  readonly lines: readonly Line[];
  readonly notes: readonly string[];
  /** Every slice, and the commands that were started. */
  readonly details: Outcome["details"];
  /** Why there are no lines; absent: there are. */
  readonly failure?: string;
}

export interface Release {
  readonly version: string;
  /** By scenario; a row that is measured again takes the place of the old one. */
  readonly measurements: Readonly<Record<string, Measurement>>;
}

const ROOT = join(import.meta.dir, "../..");
export const RESULTS = join(ROOT, "bench/results");

export function currentVersion(): string {
  const manifest = readFileSync(join(import.meta.dir, "../../package.json"), "utf8");
  return (JSON.parse(manifest) as { version: string }).version;
}

/** The newest version that has results. The manual shows those until a later version is measured. */
export function measuredVersion(folder: string): string {
  const versions = readdirSync(folder).flatMap((name) => /^(\d+\.\d+\.\d+.*)\.json$/.exec(name)?.[1] ?? []);
  return versions.sort(Bun.semver.order).at(-1) ?? currentVersion();
}

export function readRelease(version: string, folder: string): Release {
  const path = join(folder, `${version}.json`);
  if (!existsSync(path)) return { version, measurements: {} };
  return JSON.parse(readFileSync(path, "utf8")) as Release;
}

export function withMeasurement(release: Release, measurement: Measurement): Release {
  const { scenario } = measurement;
  return { ...release, measurements: { ...release.measurements, [scenario]: measurement } };
}

/** Command lines are told as from the project's folder: where that lies is nobody's affair. */
export function writeRelease(release: Release, folder: string): void {
  const text = releaseText(release).replaceAll(`${ROOT}/`, "").replaceAll(`${homedir()}/`, "~/");
  writeFileSync(join(folder, `${release.version}.json`), text);
}

/** JSON with a line for each slice: a difference between two runs can be read. */
export function releaseText(release: Release): string {
  const write = (value: unknown, indent: string): string => {
    if (Array.isArray(value)) {
      const items = value.map((item) => `${indent} ${JSON.stringify(item)}`);
      return items.length === 0 ? "[]" : `[\n${items.join(",\n")}\n${indent}]`;
    }
    if (value === null || typeof value !== "object") return JSON.stringify(value);
    const fields = Object.entries(value).filter(([, field]) => field !== undefined);
    if (fields.length === 0) return "{}";
    return `{\n${fields.map(([name, field]) =>
      `${indent} ${JSON.stringify(name)}: ${write(field, `${indent} `)}`).join(",\n")}\n${indent}}`;
  };
  return `${write(release, "")}\n`;
}
