export const UNKNOWN = "–";
const DEPTH_MAX = 64;

export function count(value: number | null): string {
  return value === null ? UNKNOWN : String(Math.round(value)).replace(/\B(?=(\d{3})+$)/g, ",");
}

export function counted(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
}

function short(value: number): number {
  return Number(value.toFixed(value < 100 ? 1 : 0));
}

export function rate(value: number | null): string {
  return value === null ? UNKNOWN : `${value < 10 ? short(value) : count(value)}/s`;
}

export function size(bytes: number | null): string {
  if (bytes === null) return UNKNOWN;
  const power = Math.min(6, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${short(bytes / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"][power]}`;
}

export function flow(bytes: number): string {
  return `${size(bytes)}/s`;
}

export function duration(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  const units = [
    [86_400_000, "d"],
    [3_600_000, "h"],
    [60_000, "min"],
  ] as const;
  const [length, name] = units.find(([each]) => ms >= each) ?? [1000, "s"];
  return `${ms >= 10 * length ? Math.round(ms / length) : short(ms / length)} ${name}`;
}

/** Formats in the browser's time zone, without a suffix: "2026-03-01 17:05:09.120". Returns null if out of range. */
export function localTime(ms: number): string | null {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  return ms < 0 || Number.isNaN(local.getTime()) ? null : local.toISOString().slice(0, -1).replace("T", " ");
}

/** The browser's UTC offset at that time: "+09:00", "UTC". */
export function zone(ms: number): string {
  const ahead = -new Date(ms).getTimezoneOffset();
  const clock = new Date(Math.abs(ahead) * 60_000).toISOString().slice(11, 16);
  return ahead === 0 ? "UTC" : `${ahead < 0 ? "-" : "+"}${clock}`;
}

/** Formats as "2026-03-01 17:05:09.120 +09:00", which the CLI accepts unchanged. */
export function moment(ms: number): string {
  const local = localTime(ms);
  return local === null ? String(ms) : `${local} ${zone(ms)}`;
}

/** "17:05:09 +09:00" */
export function timeOfDay(ms: number): string {
  return moment(ms).slice(11).replace(/\.\d+/, "");
}

export function formatName(schemaType: string): string {
  return { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" }[schemaType] ?? schemaType;
}

export interface Token {
  readonly kind: "name" | "text" | "literal" | "plain";
  readonly text: string;
}

/** Splits JSON into verbatim strings, literals and punctuation. Returns null for invalid JSON. */
export function jsonWords(source: string): string[] | null {
  try {
    JSON.parse(source);
    return source.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g) ?? [];
  } catch {
    return null;
  }
}

/** Indents JSON token by token, so that long numbers keep their digits. Returns null for invalid JSON. */
export function indentedJson(source: string): Token[] | null {
  const words = jsonWords(source);
  if (words === null) return null;
  let depth = 0;
  const line = (change: number) => `\n${"  ".repeat(Math.min((depth += change), DEPTH_MAX))}`;
  return words.map((word, at): Token => {
    if (word.startsWith('"')) {
      return { kind: words[at + 1] === ":" ? "name" : "text", text: JSON.stringify(JSON.parse(word)) };
    }
    if (word === "{" || word === "[") return { kind: "plain", text: word + line(1) };
    if (word === "}" || word === "]") return { kind: "plain", text: line(-1) + word };
    if (word === ",") return { kind: "plain", text: word + line(0) };
    return word === ":" ? { kind: "plain", text: ": " } : { kind: "literal", text: word };
  });
}

export function hexDump(bytes: Uint8Array): string {
  const hex = (value: number, digits: number) => value.toString(16).padStart(digits, "0");
  return Array.from({ length: Math.ceil(bytes.length / 16) }, (_, line) => {
    const row = [...bytes.subarray(line * 16, line * 16 + 16)];
    const letters = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    return `${hex(line * 16, 6)}  ${row
      .map((byte) => hex(byte, 2))
      .join(" ")
      .padEnd(47)}  ${letters}`;
  }).join("\n");
}
