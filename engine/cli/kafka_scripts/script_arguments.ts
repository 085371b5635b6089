/** Rewrites arguments in the syntax of Kafka's scripts into the one that `parseCommand` reads. */
import { didYouMean } from "../../core/base/spelling.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Flag } from "../../tools/shell/command.ts";
import type { Script } from "./script.ts";

type Syntax = Pick<Script, "aliases" | "refused"> & { readonly flags: Readonly<Record<string, Flag>> };

/** Kafka's parsers also accept one dash before a long name, and some accept an unambiguous prefix. */
export function canonicalArguments(syntax: Syntax, args: readonly string[]): string[] {
  const canonical: string[] = [];
  for (let at = 0; at < args.length; at++) {
    const arg = args[at]!;
    if (arg === "--") return [...canonical, ...args.slice(at)];
    const [, typed, value] = /^--?([^=]+)(?:=(.*))?$/s.exec(arg) ?? [];
    if (typed === undefined) {
      canonical.push(arg);
      continue;
    }
    const name = flagNamed(syntax, typed);
    canonical.push(value === undefined ? `--${name}` : `--${name}=${value}`);
    const kind = syntax.flags[name]?.kind ?? "switch";
    // The value may begin with a dash, as in `--time -1`.
    const takesNext = value === undefined && kind !== "switch" && kind !== "optional";
    if (takesNext && at + 1 < args.length) canonical.push(args[++at]!);
  }
  return canonical;
}

function flagNamed({ aliases = {}, flags, refused = {} }: Syntax, typed: string): string {
  const names = [...new Set([...Object.keys({ ...flags, ...aliases, ...refused }), "help"])];
  const short = typed === "h" ? "help" : Object.keys(flags).find((name) => flags[name]!.short === typed);
  const exact = names.includes(typed) ? typed : short;
  const matches = exact === undefined ? names.filter((name) => name.startsWith(typed)) : [exact];
  const usable = new Set(matches.filter((name) => !(name in refused)).map((name) => aliases[name] ?? name));
  if (usable.size === 1) return [...usable][0]!;
  if (usable.size > 1) throw new UsageError(`--${typed} is ambiguous: write --${[...usable].join(" or --")}`);
  const [match] = matches;
  if (match !== undefined) throw new UsageError(`--${match} is not supported: ${refused[match]}`);
  throw new UsageError(`unknown flag --${typed}: see --help${didYouMean(typed, names, "--")}`);
}
