import { didYouMean } from "../../core/base/spelling.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { SystemClock } from "../../io/clock.ts";
import { hasPendingDials } from "../../io/runtime/dial.ts";
import { DataDirectoryError, KafkaError, UsageError } from "../../core/model/errors.ts";
import { WireError } from "../../core/wire/wire_error.ts";
import { helpText, parseCommand } from "./command.ts";
import type { Command, Flags, Terminal } from "./command.ts";
import { errorLine, warningLine } from "./error_line.ts";
import { checkLocalPath } from "./local_path.ts";
import { exitOnUnheardSignals } from "./signals.ts";
import { OutputClosed, OutputFailed, ProcessTerminal } from "./terminal.ts";
import { releaseVersion } from "../../io/system/version.ts";
import type * as Orphans from "../../io/bun/orphans.ts";
import type * as Commit from "../../io/system/commit.ts";

/** The longest name of a command, and a space. */
const COMMAND_COLUMN = 20;

/** Soon enough for whoever starts another broker in its place. */
const LAUNCHER_LOOK_MS = 500;

/** Time for the last lines to reach standard error. */
const EXIT_CHECK_MS = 200;

/** By name, each loaded when it is asked for. */
export type Commands = Readonly<Record<string, () => Promise<Command>>>;

/** The command names under each heading of `millrace --help`, in display order. */
export type HelpGroups = Readonly<Record<string, readonly string[]>>;

/** Commands that parse their own arguments and are not listed by `--help`. */
export type HiddenCommands = ReadonlyMap<string, (args: readonly string[], terminal: Terminal) => Promise<number>>;

const terminal = new ProcessTerminal();

async function overview(table: Commands, groups: HelpGroups): Promise<string> {
  const sections: string[] = [];
  for (const [heading, names] of Object.entries(groups)) {
    const commands = await Promise.all(names.map((name) => table[name]!()));
    const lines = commands.map(({ name, summary }) => `  ${name.padEnd(COMMAND_COLUMN)} ${summary}`);
    sections.push(`${heading}:\n${lines.join("\n")}`);
  }
  return `Usage: millrace COMMAND [flags]\n\n${sections.join("\n\n")}\n\nDetails: millrace COMMAND --help\n`;
}

async function run(table: Commands, groups: HelpGroups, args: readonly string[]): Promise<number> {
  const [name, ...rest] = args;
  if (name === "help" && rest[0] !== undefined) return run(table, groups, [rest[0], "--help"]);
  if (name === undefined || name === "--help" || name === "-h" || name === "help") {
    terminal.out(await overview(table, groups));
    return name === undefined ? 1 : 0;
  }
  if (name === "--version") {
    const commit = (require("../../io/system/commit.ts") as typeof Commit).releaseCommit();
    terminal.out(`millrace ${releaseVersion()}${commit === null ? "" : ` (${commit})`}\n`);
    return 0;
  }
  const load = Object.hasOwn(table, name) ? table[name] : undefined;
  if (load === undefined) {
    throw new UsageError(`no command "${name}": see \`millrace --help\`${commandHint(table, name)}`);
  }
  const command = await load();
  const { flags, positionals, help } = parseCommand(command, rest);
  if (help) {
    terminal.out(helpText(command));
    return 0;
  }
  checkPaths(command, flags, positionals);
  return command.run(flags, positionals, terminal);
}

/** Kafka's scripts, without "kafka-" and ".sh", that have another name here. */
const KAFKA_SCRIPTS: ReadonlyMap<string, string> = new Map([
  ["console-producer", "produce"],
  ["console-consumer", "consume"],
  ["consumer-groups", "groups"],
  ["reassign-partitions", "reassign"],
  ["leader-election", "elect-leaders"],
  ["metadata-quorum", "quorum"],
  ["dump-log", "dump"],
  ["storage", "format"],
  ["server-start", "serve"],
]);

function commandHint(table: Commands, typed: string): string {
  const script = typed.replace(/^kafka-|\.sh$/g, "");
  return didYouMean(KAFKA_SCRIPTS.get(script) ?? script, Object.keys(table));
}

export function checkPaths(command: Command, flags: Flags, positionals: readonly string[]): void {
  const warn = (text: string): void => terminal.error(warningLine(text));
  for (const [name, { value }] of Object.entries(command.flags)) {
    const path = value === "FILE" || value === "DIR" ? flags.text(name) : undefined;
    if (path !== undefined) checkLocalPath(`--${name} `, path, warn);
  }
  if (!/\b(FILE|DIR)\b/.test(command.positionals)) return;
  const isS3 = (path: string): boolean => command.takesS3 === true && /^s3:\/\/[\w.-]+(\/|$)/.test(path);
  for (const path of positionals) if (!isS3(path)) checkLocalPath("", path, warn);
}

/** What the world did, or the user: a line is all that helps. Anything else is a mistake of ours. */
export function isForPeople(error: unknown): error is Error {
  return error instanceof UsageError || error instanceof DataDirectoryError ||
    error instanceof KafkaError || error instanceof ConnectionLost || error instanceof OutputFailed ||
    (error instanceof WireError && error.code === "TOO_LARGE");
}

/**
 * A launcher that is killed for good cannot pass that on, and would leave a broker behind that holds its
 * port and its directory: so who was launched looks whether the launcher is still there, and else stops as
 * for SIGTERM. `MILLRACE_LAUNCHER_PID` of anybody but the parent was meant for another process.
 */
function followLauncher(): void {
  const launcher = Number(process.env["MILLRACE_LAUNCHER_PID"]);
  if (process.ppid !== launcher) return;
  const cancel = new SystemClock().every(LAUNCHER_LOOK_MS, () => {
    if (process.ppid === launcher) return;
    cancel();
    process.kill(process.pid, "SIGTERM");
  });
}

/** The duties of a container's first process. */
function actAsInit(): void {
  exitOnUnheardSignals();
  (require("../../io/bun/orphans.ts") as typeof Orphans).reapOrphans(new SystemClock());
}

/** The process: its arguments name a command of the table, its exit code is the command's. */
export async function runProcess(
  table: Commands,
  groups: HelpGroups = { Commands: Object.keys(table) },
  hidden: HiddenCommands = new Map(),
): Promise<void> {
  if (process.pid === 1) actAsInit();
  followLauncher();
  try {
    const args = process.argv.slice(2);
    process.exitCode = await (hidden.get(args[0] ?? "")?.(args.slice(1), terminal) ?? run(table, groups, args));
    await terminal.finished();
  } catch (error) {
    if (error instanceof OutputClosed) {
      process.exitCode ??= 0; // a command that came to its end has told its own
    } else if (isForPeople(error)) {
      terminal.error(`millrace: ${errorLine(error)}\n`);
      process.exitCode = 1;
    } else {
      throw error;
    }
  }
  if (!(await terminal.isFlushed())) process.exit();
  // The timer does not keep the process alive: it fires only if something else does.
  new SystemClock().every(EXIT_CHECK_MS, () => hasPendingDials() && process.exit());
}
