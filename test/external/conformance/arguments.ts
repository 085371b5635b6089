/**
 * The command line of `bun run conformance`.
 */
import { type BrokerChoice, parseBrokerChoice } from "./brokers.ts";

export interface Selection {
  readonly suite: string;
  /** Of case names; null: all. */
  readonly pattern: RegExp | null;
}

export interface Arguments {
  /** Empty: every suite. */
  readonly selections: readonly Selection[];
  readonly broker: BrokerChoice;
  readonly quick: boolean;
  /** Null: as the suite says. */
  readonly jobs: number | null;
  readonly list: boolean;
  /** Only makes the suites ready to run. */
  readonly obtain: boolean;
  readonly json: boolean;
  readonly help: boolean;
  /** As typed, for the report. */
  readonly command: string;
}

export const HELP = `Runs test suites written elsewhere against a broker, and writes the report card.

Usage: bun run conformance [SUITE[:PATTERN] ...] [flags]

  SUITE            one of --list; all but the manual ones when none is named
  SUITE:PATTERN    only the cases whose name matches the regular expression
  --broker WHICH   millrace (default) or kafka: started for the run; HOST:PORT: one that runs already
  --quick          the quick selection of each suite
  --jobs N         programs at a time (default: what the suite can stand)
  --list           the suites, and whether they can be had here
  --obtain         only fetch and build what is missing of the suites
  --json           results as JSON on standard output

A whole suite against Millrace goes into test/external/conformance/REPORT.md and docs/reference/conformance.md,
one against Apache Kafka into test/external/conformance/BASELINE.md;
a part of one, or another broker, is only shown. The exit code is 0 when every
suite could be obtained and every case of must_pass.txt passed.
`;

/** Throws an Error of one line for what it does not understand. */
export function parseArguments(args: readonly string[], suiteNames: readonly string[]): Arguments {
  const selections: Selection[] = [];
  let broker: BrokerChoice = { kind: "millrace" };
  let jobs: number | null = null;
  const switches = { "--quick": false, "--list": false, "--obtain": false, "--json": false, "--help": false };
  const left = args.flatMap((arg) => /^--(broker|jobs)=/.test(arg) ? splitOnce(arg, "=") : [arg]);
  for (let arg = left.shift(); arg !== undefined; arg = left.shift()) {
    if (arg in switches) {
      switches[arg as keyof typeof switches] = true;
    } else if (arg === "--broker") {
      broker = parseBrokerChoice(left.shift() ?? "");
    } else if (arg === "--jobs") {
      const text = left.shift() ?? "";
      jobs = Number(text);
      if (!/^\d+$/.test(text) || jobs < 1) throw new Error(`--jobs ${text}: give a whole number of at least 1`);
    } else if (arg.startsWith("-")) {
      throw new Error(`unknown flag ${arg}: see --help`);
    } else {
      selections.push(parseSelection(arg, suiteNames));
    }
  }
  return {
    selections,
    broker,
    quick: switches["--quick"],
    jobs,
    list: switches["--list"],
    obtain: switches["--obtain"],
    json: switches["--json"],
    help: switches["--help"],
    command: ["bun run conformance", ...args].join(" "),
  };
}

function parseSelection(text: string, suiteNames: readonly string[]): Selection {
  const [suite, pattern] = text.includes(":") ? splitOnce(text, ":") : [text];
  if (!suiteNames.includes(suite!)) throw new Error(`no suite ${suite}: there are ${suiteNames.join(", ")}`);
  return { suite: suite!, pattern: pattern === undefined ? null : new RegExp(pattern) };
}

function splitOnce(text: string, separator: string): string[] {
  const at = text.indexOf(separator);
  return [text.slice(0, at), text.slice(at + 1)];
}
