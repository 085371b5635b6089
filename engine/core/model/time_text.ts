import { parseZone } from "./time_zone_text.ts";

const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

const YEAR = String.raw`(?<year>\d{4})`;
const MONTH = `(?<month>${MONTHS.join("|")})`;
const DAY = String.raw`(?<day>\d\d?)`;
const WEEKDAY = "(?:(?:mon|tue|wed|thu|fri|sat|sun),? )?";
const CLOCK =
  String.raw`(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?` +
  String.raw`(?: ?(?<half>[ap]m))?(?: ?(?<zone>[a-z]{1,4}|(?:utc|gmt)?[+-][\d:]+))?`;

const DATE_TIME_FORMS: readonly string[] = [
  String.raw`${YEAR}-(?<month>\d\d)-(?<day>\d\d)(?:[T ]${CLOCK})?`, // ISO 8601, RFC 3339, the web UI
  `${WEEKDAY}${MONTH} ${DAY} ${CLOCK} ${YEAR}`, // date
  `${WEEKDAY}${DAY} ${MONTH} ${CLOCK} ${YEAR}`, // date in en_GB
  `${WEEKDAY}${DAY} ${MONTH} ${YEAR} ${CLOCK}`, // date -R, and date in en_US
];

export interface DateTime {
  /** Unix time. */
  readonly ms: number;
  /** If false, the time was interpreted as UTC. */
  readonly hasZone: boolean;
}

/** The format that `parseDateTime` expects, for messages and help. */
export const DATE_TIME_FORM = "YYYY-MM-DDTHH:mm:SS.sss, in UTC unless a zone such as +02:00 follows";

/**
 * A date and time as in ISO 8601 or as `date` prints it in English, in UTC unless it names a zone. Null for
 * any other text, and for a time that no calendar or clock shows: 30 February, 24:00.
 */
export function readDateTime(text: string): DateTime | null {
  const tidy = text.trim().replace(/\s+/g, " ");
  const parts: Partial<Record<string, string>> | undefined = DATE_TIME_FORMS.map(
    (form) => new RegExp(`^${form}$`, "i").exec(tidy)?.groups,
  ).find((groups) => groups !== undefined);
  if (parts === undefined) return null;
  const numberOf = (name: string): number => Number(parts[name] ?? 0);
  const month = MONTHS.indexOf(parts["month"]!.toLowerCase()) + 1 || numberOf("month");
  const hour = hourOfDay(numberOf("hour"), parts["half"]);
  const fields = [numberOf("year"), month, numberOf("day"), hour, numberOf("minute"), numberOf("second")];
  const date = new Date(Date.UTC(numberOf("year"), month - 1, ...fields.slice(2)));
  // Date normalizes out-of-range fields, so an invalid time fails the round trip.
  const shown = [
    date.getUTCFullYear(),
    date.getUTCMonth() + 1,
    date.getUTCDate(),
    date.getUTCHours(),
    date.getUTCMinutes(),
    date.getUTCSeconds(),
  ];
  if (fields.some((field, index) => field !== shown[index])) return null;
  const zone = parts["zone"];
  const minutesAhead = zone === undefined ? 0 : parseZone(zone, -date.getTimezoneOffset());
  if (minutesAhead === null) return null;
  const ms = date.getTime() + msOfFraction(parts["fraction"]) - minutesAhead * MS_PER_MINUTE;
  return { ms, hasZone: zone !== undefined };
}

/** Like `readDateTime`, but returns only the Unix time in milliseconds. */
export function parseDateTime(text: string): number | null {
  return readDateTime(text)?.ms ?? null;
}

/** NaN for an hour that a 12-hour clock does not show. */
function hourOfDay(hour: number, half: string | undefined): number {
  if (half === undefined) return hour;
  if (hour < 1 || hour > 12) return Number.NaN;
  return (hour % 12) + (half.toLowerCase() === "pm" ? 12 : 0);
}

/** Ten digits, as `date +%s` prints from 2001 to 2286. As milliseconds they would be in early 1970. */
export function isUnixSeconds(text: string): boolean {
  return /^[1-9]\d{9}$/.test(text.trim());
}

/**
 * A time of a record in milliseconds since 1970, from a date and time or a number. The number is milliseconds
 * unless it has ten digits before any point, or the unit `s`. Null: neither.
 */
export function parseTimestamp(text: string): number | null {
  const time = timeOfNumber(text.trim()) ?? parseDateTime(text);
  return time !== null && Number.isSafeInteger(time) && time >= 0 ? time : null;
}

function timeOfNumber(text: string): number | null {
  const [, whole, fraction, unit] = /^(\d+)(?:\.(\d+))?(s)?$/.exec(text) ?? [];
  if (whole !== undefined && (unit !== undefined || isUnixSeconds(whole))) {
    return Number(whole) * MS_PER_SECOND + msOfFraction(fraction);
  }
  const ms = Number(text.replace(/(?<=\d)ms$/, ""));
  return text === "" || Number.isNaN(ms) ? null : ms;
}

const MS_PER_SECOND = 1000;
const MS_PER_MINUTE = 60 * MS_PER_SECOND;
const MINUTES_PER_HOUR = 60;
const HOURS_PER_DAY = 24;
const MS_PER_HOUR = MINUTES_PER_HOUR * MS_PER_MINUTE;
const MS_PER_DAY = HOURS_PER_DAY * MS_PER_HOUR;

/** Milliseconds of a duration as in ISO 8601, of days to seconds: P1DT2H3M4.5S. Null: any other text. */
export function parseDuration(text: string): number | null {
  const match = /^P(?:(\d+)D)?(T(?=\d)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)(?:\.(\d{1,9}))?S)?)?$/i.exec(text);
  if (match === null || (match[1] === undefined && match[2] === undefined)) return null;
  const parts = [match[1], match[3], match[4], match[5]];
  const [days, hours, minutes, seconds] = parts.map((part) => Number(part ?? 0));
  const clock = hours! * MS_PER_HOUR + minutes! * MS_PER_MINUTE + seconds! * MS_PER_SECOND;
  return days! * MS_PER_DAY + clock + msOfFraction(match[6]);
}

/** Converts fractional seconds as digits, because 1.001 * 1000 is less than 1001 in floating point. */
function msOfFraction(digits = ""): number {
  return Number(digits.slice(0, 3).padEnd(3, "0"));
}

/** The inverse of `parseDuration`. It uses the largest unit that divides `ms`, or else seconds. */
export function durationText(ms: number): string {
  if (ms % MS_PER_DAY === 0) return `P${ms / MS_PER_DAY}D`;
  if (ms % MS_PER_HOUR === 0) return `PT${ms / MS_PER_HOUR}H`;
  if (ms % MS_PER_MINUTE === 0) return `PT${ms / MS_PER_MINUTE}M`;
  return `PT${ms / MS_PER_SECOND}S`;
}
