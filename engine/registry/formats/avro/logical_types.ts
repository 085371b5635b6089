/** Readable text for logical types. As Avro specifies, an invalid logical type is ignored. */
import { parseDecimal, printDecimal, rescale } from "../decimal.ts";
import { JsonNumber } from "../json_text.ts";
import { DIGITS_MAX } from "../limits.ts";
import type { AvroType } from "./types.ts";
import { UUID_TEXT, utcMs, uuidText } from "../text_forms.ts";

/** Both directions return null for a value that has no counterpart. */
export interface TextForm<Value> {
  /** For error messages. */
  readonly expected: string;
  print(value: Value): string | null;
  parse(text: string): Value | null;
  /** Absent: every value of the underlying type is valid. */
  allows?(value: Value): boolean;
}

const DAY_MS = 86_400_000;
const FIRST_SECOND = -62_167_219_200n;
const LAST_SECOND = 253_402_300_799n;

const DATE: TextForm<bigint> = {
  expected: "a date such as 2024-01-31",
  print: (days) => isoSeconds(days * 86_400n)?.slice(0, 10) ?? null,
  parse(text) {
    const ms = utcMs(`${text}T00:00:00`);
    return ms === null ? null : BigInt(ms / DAY_MS);
  },
};

function timestamp(digits: number, zone: "Z" | ""): TextForm<bigint> {
  const unit = 10n ** BigInt(digits);
  return {
    expected: `a timestamp such as 2024-01-31T12:00:00${zone}`,
    print(value) {
      const fraction = ((value % unit) + unit) % unit;
      const seconds = isoSeconds((value - fraction) / unit);
      return seconds === null ? null : `${seconds}.${String(fraction).padStart(digits, "0")}${zone}`;
    },
    parse(text) {
      const match = /^(.{19})(?:\.(\d{1,9}))?(Z|([+-])([01]\d|2[0-3]):([0-5]\d))?$/.exec(text);
      if (match === null || (match[3] === undefined) !== (zone === "")) return null;
      const [, seconds, fraction = "0", , sign, hours = 0, minutes = 0] = match;
      const ms = utcMs(seconds!);
      const units = rescale({ unscaled: BigInt(fraction), scale: fraction.length }, digits);
      if (ms === null || units === null) return null;
      const offset = (sign === "-" ? -60 : 60) * (Number(hours) * 60 + Number(minutes));
      return BigInt(ms / 1000 - offset) * unit + units;
    },
  };
}

function timeOfDay(digits: number): TextForm<bigint> {
  const sinceEpoch = timestamp(digits, "");
  const day = 86_400n * 10n ** BigInt(digits);
  const allows = (value: bigint): boolean => value >= 0n && value < day;
  return {
    allows,
    expected: "a time such as 12:00:00",
    print: (value) => (allows(value) ? sinceEpoch.print(value)!.slice(11) : null),
    parse: (text) => sinceEpoch.parse(`1970-01-01T${text}`),
  };
}

function isoSeconds(seconds: bigint): string | null {
  if (seconds < FIRST_SECOND || seconds > LAST_SECOND) return null;
  return new Date(Number(seconds) * 1000).toISOString().slice(0, 19);
}

const TIME_FORMS = new Map<string, TextForm<bigint>>([
  ["int date", DATE],
  ["int time-millis", timeOfDay(3)],
  ["long time-micros", timeOfDay(6)],
  ["long timestamp-millis", timestamp(3, "Z")],
  ["long timestamp-micros", timestamp(6, "Z")],
  ["long timestamp-nanos", timestamp(9, "Z")],
  ["long local-timestamp-millis", timestamp(3, "")],
  ["long local-timestamp-micros", timestamp(6, "")],
  ["long local-timestamp-nanos", timestamp(9, "")],
]);

export function timeFormOf(type: AvroType): TextForm<bigint> | undefined {
  const name = type.kind === "union" ? undefined : type.attributes.get("logicalType");
  return typeof name === "string" && name.length < 32 ? TIME_FORMS.get(`${type.kind} ${name}`) : undefined;
}

const UUID: TextForm<Uint8Array> = {
  expected: "a UUID",
  print: uuidText,
  parse: (text) => (UUID_TEXT.test(text) ? Buffer.from(text.replaceAll("-", ""), "hex") : null),
};

/** A byte holds 2.41 decimal digits. */
const DECIMAL_BYTES_MAX = Math.floor(DIGITS_MAX / 2.5);

function decimal(precision: number, scale: number, size: number | undefined): TextForm<Uint8Array> {
  return {
    expected: `a decimal of precision ${precision} that fits its type, with at most ${scale} digits after the point`,
    print(bytes) {
      if (bytes.length > DECIMAL_BYTES_MAX) return null;
      return printDecimal({ unscaled: BigInt.asIntN(bytes.length * 8, BigInt(`0x0${hexOf(bytes)}`)), scale });
    },
    parse(text) {
      const parsed = parseDecimal(text);
      const unscaled = parsed === null ? null : rescale(parsed, scale);
      if (unscaled === null || String(unscaled).replace("-", "").length > precision) return null;
      const needed = ((unscaled < 0n ? ~unscaled : unscaled).toString(2).length >> 3) + 1;
      if (needed > (size ?? DECIMAL_BYTES_MAX)) return null;
      const length = size ?? needed;
      return Buffer.from(
        BigInt.asUintN(length * 8, unscaled)
          .toString(16)
          .padStart(length * 2, "0"),
        "hex",
      );
    },
  };
}

export function bytesFormOf(type: AvroType): TextForm<Uint8Array> | undefined {
  const size = type.kind === "fixed" ? type.size : undefined;
  if (type.kind === "fixed" && size === 16 && type.attributes.get("logicalType") === "uuid") return UUID;
  const digits = decimalDigitsOf(type);
  if (digits === undefined || (size ?? 0) > DECIMAL_BYTES_MAX || digits.scale > DIGITS_MAX / 2) return undefined;
  return decimal(digits.precision, digits.scale, size);
}

function decimalDigitsOf(type: AvroType): { precision: number; scale: number } | undefined {
  if (type.kind !== "bytes" && type.kind !== "fixed") return undefined;
  if (type.attributes.get("logicalType") !== "decimal" || (type.kind === "fixed" && type.size === 0)) return undefined;
  const [precision, scale] = ["precision", "scale"].map((key) => {
    const value = type.attributes.get(key);
    return value instanceof JsonNumber && value.isIntegerLiteral ? value.value : 0;
  }) as [number, number];
  return precision > 0 && scale >= 0 && scale <= precision ? { precision, scale } : undefined;
}

const OTHER_LOGICAL_TYPES = new Set(["string uuid", "fixed uuid", "fixed duration", "bytes big-decimal"]);

/** What the values of a logical type stand for. */
function meaningOf(type: AvroType): string | undefined {
  const name = type.kind === "union" ? undefined : type.attributes.get("logicalType");
  if (typeof name !== "string" || name.length >= 32) return undefined;
  const digits = decimalDigitsOf(type);
  if (digits !== undefined) return `decimal of scale ${digits.scale}`;
  return timeFormOf(type) !== undefined || OTHER_LOGICAL_TYPES.has(`${type.kind} ${name}`) ? name : undefined;
}

/** Why the reader would get other values than were written, or null. Resolution converts no logical type. */
export function misreading(reader: AvroType, writer: AvroType): string | null {
  const read = meaningOf(reader);
  const written = meaningOf(writer);
  if (read === undefined || written === undefined) return null;
  if (read !== written) return `the reader's ${read} would misread the writer's ${written}`;
  const kept = decimalDigitsOf(reader)?.precision ?? 0;
  const needed = decimalDigitsOf(writer)?.precision ?? 0;
  return kept < needed ? `the reader's decimal has a precision of ${kept}, the writer's of ${needed}` : null;
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}
