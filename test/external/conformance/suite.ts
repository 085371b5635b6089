/**
 * How a test suite written elsewhere plugs in: one folder below this one, with
 *
 *   <folder>/suite.ts        exports a Suite; suites.ts names it
 *   <folder>/must_pass.txt   one case a line that has to pass; `#` begins a comment
 *   <folder>/quick.txt       the cases of `--quick`; absent: all of them
 *   <folder>/FINDINGS.md     for every case that does not pass a line that holds its name in backticks, and why
 *
 * The runner starts a broker with `brokerProperties`, calls `obtain`, then `run`, and judges what comes back.
 */

/** "skipped" is the suite's own decision: what it did not try. */
export type CaseOutcome = "passed" | "failed" | "skipped";

export interface CaseResult {
  /** Unique in its suite and the same on every run: it stands in must_pass.txt. No spaces. */
  readonly name: string;
  readonly outcome: CaseOutcome;
  readonly elapsedMs: number;
  /** One line for the report: why it failed or was skipped. Empty when it passed. */
  readonly note: string;
  /** Skipped because this machine lacks a program or a library: not held against the broker. */
  readonly meansAbsent?: boolean;
}

/** The broker that a suite is pointed at. */
export interface BrokerUnderTest {
  /** "address" is one that somebody else started: its directory and process are not ours. */
  readonly kind: "millrace" | "kafka" | "address";
  /** For the report, such as "Apache Kafka 4.3.1". */
  readonly title: string;
  readonly host: string;
  readonly port: number;
  /** `host:port`. */
  readonly address: string;
  /** What it logged so far; empty for an address. */
  log(): string;
  /** kill -9 or a clean stop, then a start on the same directory and port. Refused for an address. */
  restart(how: "kill" | "stop"): Promise<void>;
  /** One half of `restart` each, for suites that work while nobody serves. */
  down(how: "kill" | "stop"): Promise<void>;
  up(): Promise<void>;
}

export interface RunOptions {
  /** Whether a case was asked for, by `--quick` or by a pattern. */
  wants(caseName: string): boolean;
  /** True in `--quick`: for suites of one long case that have a size to choose. */
  readonly quick: boolean;
  /** How many programs may run at once. 1: every case has the machine to itself. */
  readonly jobs: number;
  /** Empty folder of this run, removed after it. */
  readonly workDir: string;
  /** Folder of this run that is kept: the output of cases that failed belongs here. */
  readonly logDir: string;
  /** Called as soon as a case ends: the runner shows it. */
  report(result: CaseResult): void;
}

export type ClusterKind = "mixed" | "millrace";

export interface Suite {
  /** As on the command line; also the folder's name. */
  readonly name: string;
  /** For the report: whose suite, and what it covers. */
  readonly title: string;
  /** Exact version of what is run. */
  readonly version: string;
  /** Properties of server.properties that the suite expects of a broker, over those of brokers.ts. */
  readonly brokerProperties: Readonly<Record<string, string>>;
  /** Further properties, listeners among them, with their files in `dir`. Such a suite runs against Millrace alone. */
  readonly prepareMillrace?: (dir: string) => Readonly<Record<string, string>>;
  /** Further flags of `millrace serve` for a single node, or for each of a Millrace cluster. Such a suite also runs against Millrace alone. */
  readonly millraceFlags?: () => readonly string[];
  /** The cluster of three brokers (cluster.ts) that the suite runs on. Without it, the suite runs on a single node. */
  readonly cluster?: ClusterKind;
  /** The suite of the same cases whose lists hold here as well; absent: it has its own. */
  readonly listsOf?: string;
  /** A clean machine may be unable to obtain the suite, so it runs only when it is named. */
  readonly isManual?: boolean;
  /** Jobs unless `--jobs` says otherwise. */
  readonly jobs: number;
  /**
   * Makes the suite ready to run, in a folder of cacheDir() that is kept between runs. Null when it is; else
   * why it cannot be had on this machine (no compiler, no network), for the report. An interrupted call
   * leaves nothing that the next one takes for whole. `say` shows what takes long.
   */
  obtain(say: (line: string) => void): Promise<string | null>;
  /** Runs the cases that are wanted. The results are those that were reported. Throws when the suite itself broke. */
  run(broker: BrokerUnderTest, options: RunOptions): Promise<void>;
}
