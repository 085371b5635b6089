type Units = ReadonlyMap<string, number>;

/** Milliseconds per unit, keyed by each common spelling. */
const TIME_UNITS = unitsOf([
  [1, "ms millis millisecond milliseconds"],
  [1000, "s sec secs second seconds"],
  [60_000, "m min mins minute minutes"],
  [3_600_000, "h hr hrs hour hours"],
  [86_400_000, "d day days"],
  [604_800_000, "w week weeks"],
]);

/** Bytes per unit, in powers of 1024 like Kafka's defaults. */
const SIZE_UNITS = unitsOf([
  [1, "b byte bytes"],
  [2 ** 10, "k kb kib"],
  [2 ** 20, "m mb mib"],
  [2 ** 30, "g gb gib"],
  [2 ** 40, "t tb tib"],
]);

/** Infers the unit of a config or flag from its name. The first match wins. */
const UNITS_BY_NAME: readonly (readonly [RegExp, Units, number])[] = [
  [/bytes?|(buffer|batch).size$/, SIZE_UNITS, 1],
  [/hours/, TIME_UNITS, 3_600_000],
  [/minutes|^max-transaction-timeout$/, TIME_UNITS, 60_000], // Kafka's tool takes the flag in minutes
  [/seconds/, TIME_UNITS, 1000],
  [/\bms|timeout|duration/, TIME_UNITS, 1],
];

/**
 * Converts a time or size with a unit to the number that `name` expects: "7d" is 604800000 for retention.ms. Returns
 * null unless the result is an integer. Only error hints use this; the value itself is rejected, as in Kafka.
 */
export function plainNumber(name: string, text: string): number | null {
  const found = UNITS_BY_NAME.find(([pattern]) => pattern.test(name));
  if (found === undefined) return null;
  const [, units, unit] = found;
  const quantity = parseQuantity(text, units);
  if (quantity === null) return null;
  const number = quantity / unit;
  return Number.isSafeInteger(number) ? number : null;
}

/** Converts "7d" or "1.5 hours" to milliseconds. Returns null if the text is not a duration. */
export function typedMs(text: string): number | null {
  return parseQuantity(text, TIME_UNITS);
}

function parseQuantity(text: string, units: Units): number | null {
  const match = /^(\d+(?:\.\d+)?)\s*([a-z]+)$/i.exec(text.trim());
  const unit = match === null ? undefined : units.get(match[2]!.toLowerCase());
  return match === null || unit === undefined ? null : Number(match[1]) * unit;
}

function unitsOf(rows: readonly (readonly [number, string])[]): Units {
  return new Map(rows.flatMap(([size, names]) => names.split(" ").map((name) => [name, size] as const)));
}
