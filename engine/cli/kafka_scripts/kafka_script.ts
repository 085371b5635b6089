/** `millrace kafka-script NAME ARGS...`: a Millrace command with the flags and output of one of Kafka's scripts. */
import { didYouMean } from "../../core/base/spelling.ts";
import { UsageError } from "../../core/model/errors.ts";
import { releaseVersion } from "../../io/system/version.ts";
import { Flags, helpText, parseCommand } from "../../tools/shell/command.ts";
import type { Command, Terminal } from "../../tools/shell/command.ts";
import { errorLine, warningLine } from "../../tools/shell/error_line.ts";
import { checkPaths, isForPeople } from "../../tools/shell/process.ts";
import type { Script } from "./script.ts";
import { canonicalArguments } from "./script_arguments.ts";
import { scriptOfClass } from "./script_classes.ts";
import { clientPropertiesOf, connector, isBrokerDown } from "./script_connection.ts";
import { SCRIPTS } from "./scripts.ts";

/** The release whose scripts these match. */
const KAFKA_RELEASE = "4.4.0";

/** The default of the Java admin client's default.api.timeout.ms. */
const CONNECT_MS = 60_000;

const USE_A_BROKER = "name a broker with --bootstrap-server HOST:9092 instead";

export async function runKafkaScript([name = "", ...args]: readonly string[], terminal: Terminal): Promise<number> {
  if (name === "kafka-run-class") return runClass(args, terminal);
  const script = SCRIPTS.get(name);
  if (script === undefined) throw new UsageError(`no script "${name}"${didYouMean(name, SCRIPTS.keys())}`);
  if (args.includes("--version")) {
    terminal.out(`${KAFKA_RELEASE}\n`);
    terminal.error(`millrace ${releaseVersion()}\n`);
    return 0;
  }
  const own = await script.command();
  const command: Command = { ...own, flags: { ...own.flags, ...script.flags }, positionals: own.positionals || "..." };
  const syntax = { flags: command.flags, aliases: script.aliases ?? {}, refused: refusedFlags(script, command) };
  const parsed = parseCommand(command, canonicalArguments(syntax, args));
  if (parsed.help || args.length === 0) {
    terminal.out(helpText({ ...command, positionals: script.takesWords === true ? own.positionals : "" }, name));
    return parsed.help ? 0 : 1;
  }
  const warn = (text: string): void => terminal.error(warningLine(text));
  const words = script.takesWords === true ? parsed.positionals : [];
  // Kafka's parser skips such words, so working scripts contain them.
  if (words.length < parsed.positionals.length) warn(`"${parsed.positionals[0]}" belongs to no flag and is skipped`);
  checkPaths(command, parsed.flags, words);
  const client = clientPropertiesOf(parsed.flags, warn);
  const waitMs = script.connectMs?.(parsed.flags, client) ?? Number(client.get("default.api.timeout.ms") ?? CONNECT_MS);
  if (Number.isNaN(waitMs)) throw new UsageError("a timeout in the client properties is not a number of milliseconds");
  const values = script.translate?.(parsed.flags.values, client, warn) ?? parsed.flags.values;
  const flags = new Flags(values, { name, connect: connector(parsed.flags, client, waitMs, warn) });
  try {
    return await (script.run?.(flags, words, terminal, own) ?? own.run(flags, words, terminal));
  } catch (error) {
    if (script.failed === undefined || !isForPeople(error) || isBrokerDown(error)) throw error;
    terminal.error(`millrace: ${errorLine(error)}\n`);
    return script.failed(error, terminal);
  }
}

function refusedFlags(script: Script, { flags }: Command): Record<string, string> {
  if (!("bootstrap-server" in flags)) return { ...script.refused };
  const controller = "bootstrap-controller" in flags ? {} : { "bootstrap-controller": USE_A_BROKER };
  return { zookeeper: USE_A_BROKER, ...controller, ...script.refused };
}

function runClass([className = "", ...args]: readonly string[], terminal: Terminal): Promise<number> {
  const name = scriptOfClass(className);
  if (name !== undefined) return runKafkaScript([name, ...args], terminal);
  throw new UsageError(
    `kafka-run-class ${className}: there is no Java here, and only the classes behind Kafka's scripts have an ` +
      "equivalent: name one of them first, or run this from a Kafka image",
  );
}
