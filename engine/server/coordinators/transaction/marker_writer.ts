import type { Lifetime } from "../../../io/async/lifetime.ts";
import { nextBackoffMs } from "../../../io/async/wait.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import { Turn } from "../../../io/async/turn.ts";
import type { TransactionEnd } from "../../../storage/segment/control_record.ts";
import { ErrorCode, errorName } from "../../../core/model/error_code.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { commitMarker } from "./marker_append.ts";
import type { TopicPartition } from "./transaction.ts";

export interface MarkerTools {
  readonly clock: Clock;
  readonly logger: Logger;
  /** undefined: it does not exist, or cannot be used now. */
  findPartition(topic: string, index: number): Partition | undefined;
  /** Whether the metadata has such a partition, used or not. */
  isPartition(topic: string, index: number): boolean;
  /** Another broker that leads the partition; null: this one does, or nobody. */
  leaderElsewhere(topic: string, index: number): number | null;
  /** Has that broker write. Never rejects. */
  writeElsewhere(
    brokerId: number,
    end: TransactionEnd,
    partitions: readonly TopicPartition[],
  ): Promise<readonly ErrorCode[]>;
}

/** How long a partition that could not be written is left alone, at most and at first. */
export const MARKER_RETRY_MS = 500;
const RETRY_MS_FIRST = 20;
/** A partition of this broker that is slow to commit does not keep the others from being retried. */
const ATTEMPT_MS_MAX = 1_000;
/** From the so-manieth attempt on, a line is worth while, and after each so many again. */
const ATTEMPTS_PER_LINE = 20;

/**
 * Writes the end of a transaction into every partition, again and again until each has it on the device;
 * writing it twice does no harm. Resolves false when `lifetime` has stopped.
 *
 *   A  durable                              done
 *   B  the topic or partition is gone       done: there is nothing to end
 *   C  the producer, or the coordinator, has gone on there: nothing of this transaction is open; done
 *   D  anything else                        again, later
 */
export async function writeMarkers(
  tools: MarkerTools,
  end: TransactionEnd,
  partitions: Iterable<TopicPartition>,
  lifetime: Lifetime,
): Promise<boolean> {
  let left = [...partitions];
  for (let attempt = 1, pauseMs = 0; left.length > 0; attempt++) {
    if (lifetime.isStopped) return false;
    const failures = await writeInSlices(tools, end, left, lifetime);
    if (failures === null) return false;
    const first = failures.find((failure) => failure !== null);
    left = left.filter((_, index) => failures[index] !== null);
    if (left.length === 0) break;
    if (attempt % ATTEMPTS_PER_LINE === 0) {
      const { topic, index } = left[0]!;
      tools.logger.warn("the end of a transaction cannot be written", {
        topic, partition: index, partitions: left.length, producerId: end.producerId, reason: first,
      });
    }
    pauseMs = nextBackoffMs(pauseMs, RETRY_MS_FIRST, MARKER_RETRY_MS);
    await lifetime.sleep(pauseMs);
  }
  return !lifetime.isStopped;
}

/** Why each was not written, null for one that was; null instead of all when `lifetime` has stopped. */
async function writeInSlices(
  tools: MarkerTools,
  end: TransactionEnd,
  partitions: readonly TopicPartition[],
  lifetime: Lifetime,
): Promise<readonly (string | null)[] | null> {
  // Those that open or make the files of a partition take a while.
  const turn = new Turn(tools.clock);
  const failures: Promise<string | null>[] = [];
  const elsewhere = new Questions(tools, end);
  const { promise: deadline, resolve: expire } = Promise.withResolvers<void>();
  for (const partition of partitions) {
    if (turn.isOver) {
      await turn.next();
      // The next transaction of the id may have begun, which an old marker would end.
      if (lifetime.isStopped) return null;
    }
    const leader = tools.leaderElsewhere(partition.topic, partition.index);
    if (leader === null) failures.push(writeMarker(tools, end, partition, deadline));
    else failures.push(elsewhere.ask(leader, partition));
  }
  elsewhere.send();
  return Promise.all(failures).finally(lifetime.after(ATTEMPT_MS_MAX, expire));
}

interface Question {
  readonly partition: TopicPartition;
  readonly answered: (failure: string | null) => void;
}

/** One request to each of the other brokers. */
class Questions {
  readonly #tools: MarkerTools;
  readonly #end: TransactionEnd;
  readonly #byLeader = new Map<number, Question[]>();

  constructor(tools: MarkerTools, end: TransactionEnd) {
    this.#tools = tools;
    this.#end = end;
  }

  ask(leader: number, partition: TopicPartition): Promise<string | null> {
    const questions = this.#byLeader.get(leader) ?? [];
    this.#byLeader.set(leader, questions);
    return new Promise((answered) => questions.push({ partition, answered }));
  }

  send(): void {
    for (const [leader, questions] of this.#byLeader) void this.#send(leader, questions);
  }

  async #send(leader: number, questions: readonly Question[]): Promise<void> {
    const partitions = questions.map(({ partition }) => partition);
    const errorCodes = await this.#tools.writeElsewhere(leader, this.#end, partitions);
    questions.forEach(({ answered, partition }, index) => {
      const errorCode = errorCodes[index]!;
      const isDone = errorCode === ErrorCode.NONE || this.#isGone(partition) || // A, B
        hasGoneOn(this.#tools, this.#end, partition, errorCode, "its leader refuses it"); // C
      answered(isDone ? null : `broker ${leader} answers ${errorName(errorCode)}`); // D
    });
  }

  #isGone({ index, topic }: TopicPartition): boolean {
    return !this.#tools.isPartition(topic, index);
  }
}

/** null: done; else why not. */
async function writeMarker(
  tools: MarkerTools,
  end: TransactionEnd,
  { topic, index }: TopicPartition,
  deadline: Promise<void>,
): Promise<string | null> {
  const partition = tools.findPartition(topic, index);
  if (partition === undefined) return tools.isPartition(topic, index) ? "it cannot be opened" : null; // B
  const { errorCode, message } = await commitMarker(tools.clock, partition, end, deadline);
  if (errorCode === ErrorCode.NONE) return null; // A
  return hasGoneOn(tools, end, { topic, index }, errorCode, message) ? null : message; // C, D
}

function hasGoneOn(
  { logger }: MarkerTools,
  { producerId }: TransactionEnd,
  { index, topic }: TopicPartition,
  errorCode: ErrorCode,
  message: string,
): boolean {
  const isSo = errorCode === ErrorCode.INVALID_PRODUCER_EPOCH ||
    errorCode === ErrorCode.TRANSACTION_COORDINATOR_FENCED;
  if (!isSo) return false;
  const fields = { topic, partition: index, producerId, code: errorName(errorCode) };
  logger.warn(`a transaction's end was skipped: ${message}`, fields);
  return true;
}
