/** Finds the texts in engine/ that name a command or a flag. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../docs/pages.ts";
import { literalsIn } from "./string_literals.ts";

export interface Message {
  /** Relative to engine/. */
  readonly file: string;
  readonly text: string;
  /** It is part of a command's `--help`. */
  readonly isHelp: boolean;
}

const MAIN = readFileSync(join(ROOT, "engine/cli/main.ts"), "utf8");

/** Each command's module, relative to engine/cli/. Importing main.ts would run it. */
export const COMMAND_MODULES: ReadonlyMap<string, string> = new Map(
  MAIN.matchAll(/^ {2}"?([a-z-]+)"?: async \(\) =>\s+\(await import\("(.*?)"\)/gm).map((found) => [
    found[1]!,
    found[2]!,
  ]),
);

const COMMAND = new RegExp(`millrace (?:${[...COMMAND_MODULES.keys()].join("|")})\\b`);
/** A text that begins with a flag complains about that flag as it was typed. */
const FLAG = /^(?!--)[^]*[ `(]--[a-z]/;

export function namesCommandOrFlag({ text }: Message): boolean {
  return COMMAND.test(text) || FLAG.test(text);
}

export function allMessages(): Message[] {
  return [...new Bun.Glob("**/*.ts").scanSync(join(ROOT, "engine"))].sort().flatMap((file) => {
    const source = readFileSync(join(ROOT, "engine", file), "utf8");
    if (!/--[a-z]|millrace [a-z]/.test(source)) return [];
    return literalsIn(source).map(({ before, text }) => ({
      file,
      text,
      isHelp: /(help|notes|summary):\s*$/.test(before),
    }));
  });
}
