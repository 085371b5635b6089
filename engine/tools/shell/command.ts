import { didYouMean } from "../../core/base/spelling.ts";
import { UsageError } from "../../core/model/errors.ts";
import { PORT_MAX } from "../../core/config/listener.ts";
import { plainNumber } from "../../core/config/typed_quantity.ts";
import type { Cluster } from "../../cluster/client/cluster.ts";

/**
 * One command of `millrace`. Its flags are data: the same table parses the arguments, refuses what
 * it does not know and prints `--help`.
 */
export interface Command {
  readonly name: string;
  /** One line for the list of commands. */
  readonly summary: string;
  /** What stands after the flags, for example "DIR". Empty: nothing may. With DIR or FILE: local paths. */
  readonly positionals: string;
  /** One of them may be an s3:// URL, and the command refuses that for the others. */
  readonly takesS3?: boolean;
  readonly flags: Record<string, Flag>;
  /** Lines below the flags: examples, what the output means. */
  readonly notes?: string;
  /** Returns the exit code. */
  run(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number>;
}

export interface Flag {
  /** "switch" takes no value, "optional" may go without one; "list" may be given several times. */
  readonly kind: "text" | "number" | "switch" | "list" | "optional";
  readonly short?: string;
  /** How help names the value: "HOST:PORT". FILE and DIR are checked as local paths. */
  readonly value?: string;
  readonly help: string;
}

export type FlagValues = Readonly<Record<string, string | boolean | string[] | undefined>>;

/** Present when a command runs under the name of one of Kafka's scripts. It then prints what that script prints. */
export interface ScriptCall {
  /** Without ".sh". */
  readonly name: string;
  /** Connects with the script's client properties, and waits for the broker as long as the script does. */
  connect(): Promise<Cluster>;
}

/** The flags that were given, read by kind. A wrong value is a UsageError. */
export class Flags {
  readonly #values: FlagValues;
  readonly script: ScriptCall | null;

  constructor(values: FlagValues, script: ScriptCall | null = null) {
    this.#values = values;
    this.script = script;
  }

  get values(): FlagValues {
    return this.#values;
  }

  without(name: string): Flags {
    return new Flags({ ...this.#values, [name]: undefined }, this.script);
  }

  has(name: string): boolean {
    return this.#values[name] !== undefined;
  }

  /** The same, as if `--name value` had been given too. */
  with(name: string, value: string | true): Flags {
    return new Flags({ ...this.#values, [name]: value }, this.script);
  }

  switch(name: string): boolean {
    return this.#values[name] === true;
  }

  text(name: string): string | undefined {
    const value = this.#values[name];
    return typeof value === "string" ? value : undefined;
  }

  required(name: string, why: string): string {
    const value = this.text(name);
    if (value === undefined) throw new UsageError(`--${name} is missing: ${why}`);
    return value;
  }

  list(name: string): readonly string[] {
    const value = this.#values[name];
    return Array.isArray(value) ? value : [];
  }

  /** A whole number of at least `min`. */
  number(name: string, min = 0): number | undefined {
    const text = this.text(name);
    if (text === undefined) return undefined;
    const value = Number(text);
    if (text.trim() === "" || !Number.isSafeInteger(value) || value < min) {
      const plain = plainNumber(name, text);
      const least = min === Number.MIN_SAFE_INTEGER ? "" : ` of at least ${min}`;
      const advice = plain === null ? `give a whole number${least}` : `write --${name} ${plain}`;
      throw new UsageError(`--${name} ${text}: ${advice}`);
    }
    return value;
  }

  /** 0 is any free one. */
  port(name: string): number | undefined {
    const port = this.number(name);
    if (port !== undefined && port > PORT_MAX) {
      throw new UsageError(`--${name} ${port}: ports go from 1 to ${PORT_MAX}, 0 takes any free one`);
    }
    return port;
  }

  /** `key=value` pairs of a list flag; of a key that is repeated the last one. */
  pairs(name: string): Map<string, string> {
    return new Map(this.allPairs(name));
  }

  /** The same with every pair that was given. */
  allPairs(name: string): readonly (readonly [key: string, value: string])[] {
    return this.list(name).map((item) => {
      const at = item.indexOf("=");
      if (at <= 0) throw new UsageError(`--${name} ${item}: write it as key=value`);
      return [item.slice(0, at), item.slice(at + 1)] as const;
    });
  }
}

/** Where a command writes. Tests pass their own. */
export interface Terminal {
  out(text: string | Uint8Array): void;
  error(text: string): void;
  /** Resolves when standard output has taken what was written so far, or enough of it to write on. */
  drained(): Promise<void>;
  /** Whether standard error is a screen: only then is progress drawn. */
  readonly interactive: boolean;
  /** For a server: from now on no write waits for its reader. `onDropped` hears of the lines that this has cost. */
  neverWait?(onDropped: (lines: number) => void): void;
}

export interface ParsedCommand {
  readonly flags: Flags;
  readonly positionals: readonly string[];
  readonly help: boolean;
}

/**
 * Reads `--name value`, `--name=value`, `-n value`, `-nvalue` and switches, in any order with the
 * positionals (an optional value must not begin with a dash); after `--` everything is positional. By
 * hand, because the runtime's own parser takes 2 ms to load. Throws UsageError in one line that says what
 * to do.
 */
export function parseCommand(command: Command, args: readonly string[]): ParsedCommand {
  const values: Record<string, string | boolean | string[]> = {};
  const positionals: string[] = [];
  const refuse = (reason: string, hint = ""): never => {
    throw new UsageError(`${reason}: see \`millrace ${command.name} --help\`${hint}`);
  };
  for (let at = 0; at < args.length; at++) {
    const arg = args[at]!;
    if (arg === "--") {
      positionals.push(...args.slice(at + 1));
      break;
    }
    if (!arg.startsWith("-") || arg === "-") {
      positionals.push(arg);
      continue;
    }
    const { name, text } = splitFlag(command, arg);
    const kind = name === "help" ? "switch" : command.flags[name ?? ""]?.kind;
    if (name === null || kind === undefined) {
      const typed = arg.split("=")[0]!;
      return refuse(`unknown flag ${typed}`, flagHint(command, typed));
    }
    if (kind === "switch") {
      if (text !== null) refuse(`--${name} takes no value`);
      values[name] = true;
      continue;
    }
    if (kind === "optional") {
      const next = args[at + 1];
      const follows = text === null && next !== undefined && !next.startsWith("-");
      values[name] = text ?? (follows ? next : true);
      if (follows) at++;
      continue;
    }
    const value = text ?? args[++at] ?? refuse(`--${name} needs a value`);
    values[name] = kind === "list" ? [...(values[name] as string[] | undefined ?? []), value] : value;
  }
  if (command.positionals === "" && positionals.length > 0) refuse(`unexpected "${positionals[0]}"`);
  return { flags: new Flags(values), positionals, help: values["help"] === true };
}

/** Flags of Kafka's scripts that have another name here. */
const KAFKA_FLAGS: ReadonlyMap<string, string> = new Map([
  ["--producer.config", "command-config"],
  ["--consumer.config", "command-config"],
  ["--admin.config", "command-config"],
  ["--broker-list", "bootstrap-server"],
  ["--zookeeper", "bootstrap-server"],
]);

function flagHint(command: Command, typed: string): string {
  return didYouMean(KAFKA_FLAGS.get(typed) ?? typed, [...Object.keys(command.flags), "help"], "--");
}

/** The flag that an argument names, null when there is none, and the value that it carries itself. */
function splitFlag(command: Command, arg: string): { name: string | null; text: string | null } {
  if (arg.startsWith("--")) {
    const end = arg.indexOf("=");
    if (end < 0) return { name: arg.slice(2), text: null };
    return { name: arg.slice(2, end), text: arg.slice(end + 1) };
  }
  const short = arg[1];
  const found = Object.entries(command.flags).find(([, flag]) => flag.short === short)?.[0];
  const name = found ?? (short === "h" ? "help" : null);
  return { name, text: arg.length > 2 ? arg.slice(2) : null };
}

const HELP_COLUMN = 34;

function valueText(flag: Flag): string {
  if (flag.kind === "switch") return "";
  const name = flag.value ?? "VALUE";
  return flag.kind === "optional" ? ` [${name}]` : ` ${name}`;
}

export function helpText(command: Command, program = `millrace ${command.name}`): string {
  const hasFlags = Object.keys(command.flags).length > 0;
  const operands = `${hasFlags ? "[flags] " : ""}${command.positionals}`;
  const usage = `Usage: ${program} ${operands}`.trimEnd();
  const lines = Object.entries(command.flags).map(([name, flag]) => {
    const short = flag.short === undefined ? "    " : `-${flag.short}, `;
    const value = valueText(flag);
    const left = `  ${short}--${name}${value}`;
    return left.length < HELP_COLUMN
      ? left.padEnd(HELP_COLUMN) + flag.help
      : `${left}\n${" ".repeat(HELP_COLUMN)}${flag.help}`;
  });
  const notes = command.notes === undefined ? "" : `\n${command.notes.trim()}\n`;
  const table = hasFlags ? `\n${lines.join("\n")}\n` : "";
  return `${command.summary}\n\n${usage}\n${table}${notes}`;
}
