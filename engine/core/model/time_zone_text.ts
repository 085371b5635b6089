const MINUTES_PER_HOUR = 60;
const HOURS_PER_DAY = 24;

/** Hours ahead of UTC, by the abbreviations that `date` prints. Most other zones it prints as numbers. */
const ZONES: ReadonlyMap<string, number> = new Map(
  Object.entries({
    Z: 0,
    UTC: 0,
    GMT: 0,
    WET: 0,
    WEST: 1,
    BST: 1,
    CET: 1,
    CEST: 2,
    EET: 2,
    EEST: 3,
    MSK: 3,
    WAT: 1,
    CAT: 2,
    SAST: 2,
    EAT: 3,
    IDT: 3,
    PKT: 5,
    WIB: 7,
    WITA: 8,
    WIT: 9,
    HKT: 8,
    JST: 9,
    KST: 9,
    AWST: 8,
    ACST: 9.5,
    ACDT: 10.5,
    AEST: 10,
    AEDT: 11,
    NZST: 12,
    NZDT: 13,
    NST: -3.5,
    NDT: -2.5,
    AST: -4,
    ADT: -3,
    EST: -5,
    EDT: -4,
    CDT: -5,
    MST: -7,
    MDT: -6,
    PST: -8,
    PDT: -7,
    AKST: -9,
    AKDT: -8,
    HST: -10,
  }),
);

/** The United States and China; India, Ireland and Israel. */
const SHARED_NAMES: ReadonlyMap<string, readonly number[]> = new Map([
  ["CST", [-6, 8]],
  ["IST", [5.5, 1, 2]],
]);

/** Other zones have these offsets too, so only the zone's id shows that an abbreviation has this meaning. */
const LOCAL_MEANINGS: readonly (readonly [name: string, hours: number, ids: readonly string[]])[] = [
  ["PST", 8, ["Asia/Manila"]],
  ["CST", -5, ["America/Havana", "Cuba"]],
  ["CDT", -4, ["America/Havana", "Cuba"]],
  ["IST", 1, ["Europe/Dublin", "Eire"]],
  ["IST", 2, ["Asia/Jerusalem", "Asia/Tel_Aviv", "Israel"]],
];

function hoursOf(name: string, localMinutes: number): number | undefined {
  const meanings = LOCAL_MEANINGS.filter(([each]) => each === name);
  const local = meanings.find(([, , ids]) => ids.includes(Intl.DateTimeFormat().resolvedOptions().timeZone));
  const others = SHARED_NAMES.get(name)?.filter((hours) => meanings.every(([, each]) => each !== hours));
  return local?.[1] ?? ZONES.get(name) ?? others?.find((hours) => hours * MINUTES_PER_HOUR === localMinutes);
}

/**
 * Minutes ahead of UTC of `+02:00`, `-0530`, `GMT+9` or `CET`; null for any other text. An abbreviation that
 * several zones share has the meaning of the machine's zone. Elsewhere, PST and CDT are North America's.
 */
export function parseZone(text: string, localMinutes: number): number | null {
  const name = text.toUpperCase();
  const match = /^(?:UTC|GMT)?([+-])(\d\d?)(?::?(\d\d))?$/.exec(name);
  if (match === null) {
    const hours = hoursOf(name, localMinutes);
    return hours === undefined ? null : hours * MINUTES_PER_HOUR;
  }
  const hours = Number(match[2]);
  const minutes = Number(match[3] ?? 0);
  if (hours >= HOURS_PER_DAY || minutes >= MINUTES_PER_HOUR) return null;
  return (match[1] === "-" ? -1 : 1) * (hours * MINUTES_PER_HOUR + minutes);
}

/** Returns advice for a rejected time that has an ambiguous zone abbreviation, or null. */
export function zoneAdvice(text: string): string | null {
  const name = text
    .toUpperCase()
    .split(/\s+/)
    .find((word) => SHARED_NAMES.has(word));
  if (name === undefined) return null;
  const offsets = SHARED_NAMES.get(name)!.map((hours) => zoneText(hours * MINUTES_PER_HOUR));
  return `${name} names several zones: write a time that exists, with ${offsets.join(" or ")} in its place`;
}

/** `+05:30` */
export function zoneText(minutesAhead: number): string {
  const minutes = Math.abs(minutesAhead);
  const parts = [Math.floor(minutes / MINUTES_PER_HOUR), minutes % MINUTES_PER_HOUR];
  return (minutesAhead < 0 ? "-" : "+") + parts.map((part) => String(part).padStart(2, "0")).join(":");
}
