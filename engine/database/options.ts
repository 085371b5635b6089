import { UsageError } from "../core/model/errors.ts";

/** Every option there is: what to give where it cannot be left out (a text), null where it can. */
export type OptionTable<Options> = { readonly [Name in keyof Required<Options>]: string | null };

/**
 * For callers whose types nobody checks. Throws UsageError with every missing or unknown option in one
 * line.
 */
export function requireOptions<Options extends object>(
  options: Options | undefined,
  table: OptionTable<Options>,
): void {
  const given = (options ?? {}) as Readonly<Record<string, unknown>>;
  const missing = Object.entries<string | null>(table)
    .filter(([name, what]) => what !== null && !isName(given[name]))
    .map(([name, what]) => `${name}: give ${what}`);
  const wrong = [...missing, ...unknownOptions(given, table)];
  if (wrong.length > 0) throw new UsageError(wrong.join("; "));
}

/** The same where every option can be left out: cheap enough for each read and append. */
export function requireKnown<Options extends object>(options: Options, table: OptionTable<Options>): void {
  if (typeof options !== "object" || options === null) {
    throw new UsageError(`${String(options)} is no object with options: ${Object.keys(table).join(", ")}`);
  }
  const unknown = unknownOptions(options, table);
  if (unknown.length > 0) throw new UsageError(unknown.join("; "));
}

/** Also looks at what is inherited: a signal in place of `{ signal }` has nothing of its own. */
function unknownOptions(options: object, table: object): string[] {
  const unknown: string[] = [];
  for (const name in options) {
    if (!Object.hasOwn(table, name)) unknown.push(name);
  }
  if (unknown.length === 0) return unknown;
  return [`${unknown.join(", ")}: no such option, only ${Object.keys(table).join(", ")}`];
}

/** An empty one is what a variable that was never set gives. */
function isName(value: unknown): boolean {
  return typeof value === "string" && value !== "";
}

/** Throws UsageError for what is no signal, such as its controller: nothing would ever fire. */
export function requireSignal(signal: AbortSignal | undefined): void {
  if (signal === undefined || typeof signal?.aborted === "boolean") return;
  throw new UsageError("signal: give an AbortSignal, such as the signal of an AbortController");
}

/** Throws UsageError for a value that is not among those that an option has. */
export function requireOneOf(name: string, value: string, choices: readonly string[]): void {
  if (choices.includes(value)) return;
  throw new UsageError(`${name}: ${String(value)} is none of ${choices.join(", ")}`);
}

/** Configs by name. Values can be strings, numbers or booleans. */
export type ConfigValues = Readonly<Record<string, string | number | boolean>>;

/** The same as text. Throws UsageError that names what has none. */
export function configTexts(values: ConfigValues): Record<string, string> {
  const texts: Record<string, string> = {};
  for (const [name, value] of Object.entries(values)) {
    if (!["string", "number", "boolean"].includes(typeof value)) {
      throw new UsageError(`${name}: give a text, a number or a boolean, not ${String(value)}`);
    }
    texts[name] = String(value);
  }
  return texts;
}
