import type { Clock } from "../../../../io/clock.ts";
import type { Logger } from "../../../../io/logger.ts";
import type { CreatedTopic, TopicRequest } from "../../../../cluster/metadata/plans/plan_topics.ts";
import { ErrorCode, errorName } from "../../../../core/model/error_code.ts";
import { KafkaError } from "../../../../core/model/errors.ts";
import type { InternalTopic } from "./configure.ts";

type Created = Pick<CreatedTopic, "errorCode" | "errorMessage" | "name">;
export type CreateTopics = (requests: readonly TopicRequest[]) => Promise<readonly Created[]>;

interface Failure {
  readonly reason: string;
  readonly untilMs: number;
}

/** Selects the broker default in CreateTopics. A topology uses 0 for this. */
const DEFAULT_REPLICATION = -1;
/** The maximum number of creation failures that a status message lists. */
const LISTED_MAX = 3;

/**
 * Creates the repartition and changelog topics of applications in the background. Later heartbeats either find the
 * topics or report why creation failed.
 */
export class InternalTopics {
  readonly #create: CreateTopics;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #inFlight = new Set<string>();
  readonly #failures = new Map<string, Failure>();

  constructor(create: CreateTopics, clock: Clock, logger: Logger) {
    this.#create = create;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Starts creating the topics, except those that failed within `pauseMs`. Returns their failure reasons, or null. */
  ensure(topics: readonly InternalTopic[], pauseMs: number, create = this.#create): string | null {
    const nowMs = this.#clock.monotonicMs();
    for (const [name, { untilMs }] of this.#failures) if (untilMs <= nowMs) this.#failures.delete(name);
    const wanted = topics.filter(({ name }) => !this.#inFlight.has(name) && !this.#failures.has(name));
    if (wanted.length > 0) void this.#createAll(wanted, pauseMs, create);
    const failed = topics.filter(({ name }) => this.#failures.has(name)).map(({ name }) => name);
    if (failed.length === 0) return null;
    const reasonOf = (name: string): string => `${name} (${this.#failures.get(name)!.reason})`;
    const listed = failed.slice(0, LISTED_MAX).map(reasonOf).join(", ");
    return failed.length > LISTED_MAX ? `${listed} and ${failed.length - LISTED_MAX} more` : listed;
  }

  async #createAll(topics: readonly InternalTopic[], pauseMs: number, create: CreateTopics): Promise<void> {
    for (const { name } of topics) this.#inFlight.add(name);
    const outcomes = await this.#outcomes(topics, create);
    for (const { name } of topics) this.#inFlight.delete(name);
    for (const { errorCode, errorMessage, name } of outcomes) {
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) continue;
      const reason = errorMessage ?? errorName(errorCode);
      this.#failures.set(name, { reason, untilMs: this.#clock.monotonicMs() + pauseMs });
      this.#logger.warn("an internal topic of an application could not be created", { topic: name, reason });
    }
  }

  /** A remote controller may return the results in any order. */
  async #outcomes(topics: readonly InternalTopic[], create: CreateTopics): Promise<readonly Created[]> {
    try {
      return await create(
        topics.map(({ name, partitions, replicationFactor, topicConfigs }) => ({
          name,
          numPartitions: partitions,
          replicationFactor: replicationFactor === 0 ? DEFAULT_REPLICATION : replicationFactor,
          assignments: [],
          configs: topicConfigs.map(({ key, value }) => ({ name: key, value })),
        })),
      );
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return topics.map(({ name }) => ({ name, errorCode: error.errorCode, errorMessage: error.message }));
    }
  }
}
