/** Takes commands and flags out of a message or the manual, and runs them in a shell as an operator would. */
import { readPage } from "../docs/pages.ts";
import { run } from "../programs/process.ts";
import { SERVER_ENTRY } from "../programs/server_entry.ts";

/** These processes end before optimized code pays off, so compiling it only takes CPU from other tests. */
export const SHORT_LIVED = { BUN_JSC_useDFGJIT: "0", BUN_JSC_useFTLJIT: "0", BUN_JSC_numberOfGCMarkers: "1" };

/** The placeholders of a text, such as DIR, and what the operator puts in their place. */
export type Placeholders = Readonly<Record<string, string>>;

export interface Printed {
  readonly code: number;
  /** Standard output, then standard error. */
  readonly text: string;
}

export function quoted(words: readonly string[]): string {
  return words.map((word) => `'${word}'`).join(" ");
}

export function match(text: string, pattern: RegExp): string {
  const found = pattern.exec(text);
  if (found === null) throw new Error(`nothing like ${pattern} in:\n${text}`);
  return found[1] ?? found[0];
}

function filled(text: string, placeholders: Placeholders): string {
  const names = Object.keys(placeholders).map((name) => RegExp.escape(name));
  if (names.length === 0) return text;
  return text.replaceAll(new RegExp(`(?<=^| )(?:${names.join("|")})(?= |$)`, "g"), (name) => placeholders[name]!);
}

/** The first command in `text` that begins with `millrace ${start}`, up to its closing backtick or the line's end. */
export function commandIn(text: string, start: string, placeholders: Placeholders = {}): string {
  return filled(match(text, new RegExp(`millrace ${RegExp.escape(start)}[^\`\n]*`)), placeholders);
}

/** The words that `pattern` captures, to be added to a node's usual command. */
export function flagsIn(text: string, pattern: RegExp, placeholders: Placeholders = {}): string[] {
  return filled(match(text, pattern), placeholders).split(" ");
}

/** A section of a page in docs/, without its subsections. */
export function manual(page: string, heading: string): string {
  return match(readPage(`docs/${page}`), new RegExp(`^#+ ${RegExp.escape(heading)}\n([^]*?)(?=^##+ |$(?![^]))`, "m"));
}

/** Runs a command line in which `millrace` is the command under test. */
export async function shell(line: string, input = ""): Promise<Printed> {
  const script = `millrace() { ${quoted([process.execPath, SERVER_ENTRY])} "$@"; }\n${line}`;
  const { code, stderr, stdout } = await run(["/bin/sh", "-c", script], { input, env: SHORT_LIVED });
  return { code, text: stdout + stderr };
}

export async function succeeds(line: string, input = ""): Promise<string> {
  const { code, text } = await shell(line, input);
  if (code !== 0) throw new Error(`${line}: exit ${code}\n${text}`);
  return text;
}

export async function fails(line: string): Promise<string> {
  const { code, text } = await shell(line);
  if (code === 0) throw new Error(`${line}: succeeded\n${text}`);
  return text;
}
