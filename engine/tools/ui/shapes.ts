import { Refusal } from "./refusal.ts";

/** Validates a JSON value and narrows its type. Throws Refusal, which names the field. */
export type Shape<Value> = (value: unknown, name: string) => Value;

function shape<Value>(wanted: string, fits: (value: unknown) => boolean): Shape<Value> {
  return (value, name) => {
    if (!fits(value)) throw new Refusal("bad", `${name}: give ${wanted}`);
    return value as Value;
  };
}

export const truth = shape<boolean>("true or false", (value) => typeof value === "boolean");

export function text(bytesMax: number): Shape<string> {
  return shape(
    `a text of at most ${bytesMax} bytes`,
    (value) => typeof value === "string" && Buffer.byteLength(value) <= bytesMax,
  );
}

export function whole(min: number, max = Number.MAX_SAFE_INTEGER): Shape<number> {
  return shape(
    `a whole number${rangeText(min, max)}`,
    (value) => typeof value === "number" && Number.isInteger(value) && value >= min && value <= max,
  );
}

/** Leaves out the bounds that only the type sets. */
function rangeText(min: number, max: number): string {
  if (max < 2 ** 31 - 1) return ` from ${min} to ${max}`;
  return min < -(2 ** 31) ? "" : ` of ${min} or more that is not too large`;
}

export function oneOf<const Word extends string>(...words: readonly Word[]): Shape<Word> {
  return shape(`one of ${words.join(", ")}`, (value) => words.includes(value as Word));
}

export function orNull<Value>(other: Shape<Value>): Shape<Value | null> {
  return (value, name) => (value === null || value === undefined ? null : other(value, name));
}

export function listOf<Value>(item: Shape<Value>, countMax: number): Shape<Value[]> {
  const list = shape<unknown[]>(
    `a list of at most ${countMax}`,
    (value) => Array.isArray(value) && value.length <= countMax,
  );
  return (value, name) => list(value, name).map((each) => item(each, name));
}

export type Fields<Value> = { readonly [Name in keyof Value]-?: Shape<Value[Name]> };

const object = shape<Record<string, unknown>>("an object", (value) => value instanceof Object);

export function record<Value>(fields: Fields<Value>): Shape<Value> {
  const shapes = Object.entries<Shape<unknown>>(fields);
  return (value, name) => {
    const given = object(value, name);
    return Object.fromEntries(shapes.map(([field, read]) => [field, read(given[field], field)])) as Value;
  };
}
