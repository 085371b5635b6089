import type { Command, Flag, Flags, FlagValues, Terminal } from "../../tools/shell/command.ts";

/** How one of Kafka's scripts maps onto a Millrace command. */
export interface Script {
  command(): Promise<Command>;
  /** Flags that only the script has. */
  readonly flags?: Readonly<Record<string, Flag>>;
  /** From the script's name of a flag, often that of Kafka 3, to the command's. */
  readonly aliases?: Readonly<Record<string, string>>;
  /** Flags that cannot be honoured, each with what to do instead. */
  readonly refused?: Readonly<Record<string, string>>;
  /** Whether words without a flag mean something: a subcommand or a file. */
  readonly takesWords?: boolean;
  /** Rewrites the flags, given the client properties. Throws UsageError. */
  translate?(values: FlagValues, client: ClientProperties, warn: (text: string) => void): FlagValues;
  /** How long to wait for a broker to come up; a minute by default. */
  connectMs?(flags: Flags, client: ClientProperties): number;
  /** Replaces the command's own `run`. */
  run?(flags: Flags, words: readonly string[], terminal: Terminal, command: Command): Promise<number>;
  /** Reports a failure on standard output as Kafka's tool does, and returns the exit code. */
  failed?(error: Error, terminal: Terminal): number;
}

/** Those of `--command-config`, overridden by those of `--command-property`. */
export type ClientProperties = ReadonlyMap<string, string>;

export function textFlag(value: string, help: string): Flag {
  return { kind: "text", value, help };
}
