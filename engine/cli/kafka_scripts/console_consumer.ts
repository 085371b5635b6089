/** `kafka-console-consumer`: runs `millrace consume` for each topic, with one count and one timeout for all. */
import type { Cluster, TopicPlace } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { SystemClock, pause } from "../../io/clock.ts";
import { topicConfigs } from "../../tools/client/topic_configs.ts";
import { topicToCome } from "../../tools/client/topic_wait.ts";
import { consumeTopic } from "../../tools/admin/records/consume.ts";
import type { Consumption } from "../../tools/admin/records/consume.ts";
import { wantedRange } from "../../tools/admin/records/consume_range.ts";
import type { RecordFormat } from "../../tools/admin/records/records_output.ts";
import { allTopics, wholeName } from "../../tools/admin/topics/topic_names.ts";
import type { Flags, Terminal } from "../../tools/shell/command.ts";
import { withCluster } from "../../tools/shell/connection_flags.ts";
import { Signals, exitCodeOf } from "../../tools/shell/signals.ts";
import { messageFormatter } from "./message_formatter.ts";

/** How often the timeout is checked. */
const TICK_MS = 20;
/** How often the broker is asked for topics that may have been created. */
const DISCOVER_MS = 500;
const TOPIC_WAIT_MS = 5_000;
const TIMESTAMP_TYPE = "message.timestamp.type";
const OWN_FLAGS = ["json", "print-key", "key-separator", "exit-at-end", "registry", "decode-keys"];

type FormatOf = (timestampType: string) => RecordFormat;

export function consoleConsumer(flags: Flags, terminal: Terminal): Promise<number> {
  const own = OWN_FLAGS.find((name) => flags.has(name));
  if (own !== undefined) throw new UsageError(`--${own} is a flag of \`millrace consume\`: use that command`);
  if (flags.has("topic") === flags.has("include")) throw new UsageError("give exactly one of --topic and --include");
  wantedRange(flags);
  const formatOf = messageFormatter(flags, terminal);
  return withCluster(flags, (cluster) => new ConsoleConsumer(flags, terminal, formatOf).run(cluster));
}

class ConsoleConsumer implements Consumption {
  readonly #flags: Flags;
  readonly #terminal: Terminal;
  readonly #formatOf: FormatOf;
  readonly #clock = new SystemClock();
  readonly #stop = new AbortController();
  /** By topic name. None of them rejects. */
  readonly #readers = new Map<string, Promise<void>>();
  readonly #failures: unknown[] = [];
  #lastRecordAt = this.#clock.monotonicMs();
  #count = 0;
  left: number;
  readonly stopped = this.#stop.signal;

  constructor(flags: Flags, terminal: Terminal, formatOf: FormatOf) {
    this.#flags = flags;
    this.#terminal = terminal;
    this.#formatOf = formatOf;
    this.left = flags.number("max-messages") ?? Infinity;
  }

  async run(cluster: Cluster): Promise<number> {
    let code = 0;
    void new Signals(this.#clock).first.then((signal) => {
      code = exitCodeOf(signal);
      this.#stop.abort();
    });
    try {
      await this.#watch(cluster);
    } finally {
      this.#stop.abort();
      await Promise.all(this.#readers.values());
      this.#terminal.error(`Processed a total of ${this.#count} messages\n`);
    }
    if (this.#failures.length > 0) throw this.#failures[0];
    return code;
  }

  /** Starts a reader for each topic that appears, until the consumer is done. */
  async #watch(cluster: Cluster): Promise<void> {
    const timeoutMs = this.#flags.number("timeout-ms") ?? Infinity;
    let discoveredAt: number | null = null;
    while (!this.stopped.aborted && this.left > 0) {
      const now = this.#clock.monotonicMs();
      const isComplete = this.#flags.has("topic") && this.#readers.size > 0;
      if (!isComplete && now - (discoveredAt ?? -Infinity) >= DISCOVER_MS) {
        for (const topic of await this.#discover(cluster)) {
          if (!this.#readers.has(topic.name)) this.#start(topic.name, discoveredAt !== null);
        }
        discoveredAt = now;
      }
      await pause(TICK_MS);
      // A slow reader of standard output is not silence from the broker.
      const before = this.#clock.monotonicMs();
      await this.#terminal.drained();
      if (this.#clock.monotonicMs() - before > TICK_MS) this.#lastRecordAt = this.#clock.monotonicMs();
      if (this.#clock.monotonicMs() - this.#lastRecordAt < timeoutMs) continue;
      this.#terminal.error(`millrace: no record for ${timeoutMs} ms (TimeoutException)\n`);
      return;
    }
  }

  async #discover(cluster: Cluster): Promise<TopicPlace[]> {
    const flags = this.#flags;
    const name = flags.text("topic");
    try {
      if (name !== undefined) return [await cluster.topic(name, flags.switch("create-topic"))];
      const pattern = wholeName("--include", flags.text("include")!);
      const matches = (await allTopics(cluster)).filter((topic) => pattern.test(topic.name));
      return matches.filter(({ isInternal }) => !isInternal || flags.switch("include-internal"));
    } catch (error) {
      const coming: ErrorCode[] = [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.LEADER_NOT_AVAILABLE];
      if (error instanceof ConnectionLost || (error instanceof KafkaError && coming.includes(error.errorCode)))
        return [];
      throw error;
    }
  }

  /** Each topic has its own connections, because a broker answers those of one connection in order. */
  #start(name: string, isNew: boolean): void {
    const reader = withCluster(this.#flags, async (cluster) => {
      // This broker may hear of a new topic later than the one that listed it.
      const found = { topic: await topicToCome(cluster, name, this.#clock, TOPIC_WAIT_MS), isNew };
      const configs = await topicConfigs(cluster, name, [TIMESTAMP_TYPE]);
      const format = this.#formatOf(configs.get(TIMESTAMP_TYPE) ?? "CreateTime");
      const print: RecordFormat = (record, partition, output) => {
        this.#count++;
        this.#lastRecordAt = this.#clock.monotonicMs();
        return format(record, partition, output);
      };
      const flags = this.#flags.without("timeout-ms");
      await consumeTopic({ cluster, flags, terminal: this.#terminal, found, print, consumption: this });
    });
    const ended = reader.catch((error: unknown) => void this.#failures.push(error)).then(() => this.#stop.abort());
    this.#readers.set(name, ended);
  }
}
