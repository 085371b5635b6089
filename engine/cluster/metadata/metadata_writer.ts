import { probe } from "../../core/base/probes.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { NO_OFFSET } from "../../core/model/offsets.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";
import type { MetadataImage } from "./image.ts";
import { refused } from "./plans/plan.ts";
import type { Outcome, Plan, Steps } from "./plans/plan.ts";
import type { MetadataRecord } from "./records.ts";
import { METADATA_TURN_MS } from "./slices.ts";
import type { MetadataSlices } from "./slices.ts";

/** The metadata log as its leader sees it. */
export interface WritableLog {
  /** The image including uncommitted records. The next change is planned on it. */
  readonly latest: MetadataImage;
  readonly nextOffset: Offset;
  /** Appends one batch. Resolves when it is committed, and rejects with KafkaError. */
  append(records: readonly MetadataRecord[]): Promise<MetadataImage>;
  /** Resolves when all of `latest` is committed. Absent: a change without records waits for nothing. */
  drained?(): Promise<unknown>;
}

/** Called when the change has its turn. `nextOffset` gives the offset of the first record of the next step. */
export type StepPlanner<Result> = (nextOffset: () => Offset) => Steps<Result>;

export interface Written<Result> {
  readonly results: readonly Result[];
  /** Of the last committed record, or -1. */
  readonly offset: Offset;
  /** Null if everything is committed. */
  readonly failure: KafkaError | null;
  /** The results before this index belong to committed steps. */
  readonly committedResults: number;
}

/** Keeps a large change from running ahead of the followers, who would have to apply it in one go. */
const UNCOMMITTED_BATCHES_MAX = 4;

/**
 * MetadataWriter: writes one change after the other, each in bounded batches and turns.
 *
 *   wait for earlier changes -> step, step, ... -> batch -> next turn -> ... -> last batch -> committed -> results
 *                                                                            `-> the next change begins
 *
 * Invariants:
 *  W1  no other change is planned or written between the first step of a change and its last
 *  W2  a change that fits one batch is atomic; of a larger one, a prefix of its steps may be committed
 *  W3  after a batch has failed, nothing that was planned on top of it is written
 *
 * Owner: the leader of a metadata log. Concurrency: changes are planned in call order; at once if none is under way.
 */
export class MetadataWriter {
  /** How many changes have failed. */
  failures = 0;
  readonly #log: WritableLog;
  readonly #clock: Clock;
  readonly #slices: MetadataSlices;
  readonly #waiting: (() => void)[] = [];
  /** The change that is being planned. */
  #current: Change<unknown> | null = null;
  #isBusy = false;
  /** Written since the last pause, so that many small changes do not add up to a long turn. */
  #recordsInTurn = 0;

  constructor(log: WritableLog, clock: Clock, slices: MetadataSlices) {
    this.#log = log;
    this.#clock = clock;
    this.#slices = slices;
  }

  /** Rejects with KafkaError if a batch fails, and with what the plan throws. */
  async write<Result>(plan: StepPlanner<Result>): Promise<Written<Result>> {
    const written = await this.#write(plan, false);
    if (written.failure !== null) throw written.failure;
    return written;
  }

  /** For a request, whose response needs a result for every item even if a batch fails. */
  writeRequest<Result>(plan: StepPlanner<Result>): Promise<Written<Result>> {
    return this.#write(plan, true);
  }

  async #write<Result>(plan: StepPlanner<Result>, needsAllResults: boolean): Promise<Written<Result>> {
    const { batchRecords, turnSteps } = this.#slices;
    const isQueued = this.#isBusy;
    this.#isBusy = true;
    if (isQueued) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    const turn = new Turn(this.#clock, METADATA_TURN_MS);
    if (isQueued || this.#recordsInTurn >= batchRecords) await this.#pause(turn);
    const change = new Change<Result>(this.#log, (error) => this.#current?.fail(error)); // W3
    this.#current = change;
    try {
      let steps = 0;
      for (const step of plan(() => change.pinOffset())) {
        if (step.records.length > batchRecords) {
          change.flush();
          await this.#pause(turn);
        }
        change.add(step);
        const isFull = change.unwritten >= batchRecords;
        if (isFull || change.isPinned) this.#recordsInTurn += change.flush();
        if (isFull) await change.commits.at(-UNCOMMITTED_BATCHES_MAX);
        if (isFull || ++steps % turnSteps === 0 || turn.isOver) await this.#pause(turn);
        if (change.hasFailed && !needsAllResults) break;
      }
      this.#recordsInTurn += change.flush();
    } finally {
      this.#current = null;
      this.#isBusy = this.#waiting.length > 0;
      this.#waiting.shift()?.();
    }
    const written = await change.written();
    if (written.failure !== null) this.failures++;
    return written;
  }

  #pause(turn: Turn): Promise<void> {
    this.#recordsInTurn = 0;
    return turn.next();
  }
}

/** The batches and results of one change. */
class Change<Result> {
  /** These never reject. */
  readonly commits: Promise<void>[] = [];
  /** A step depends on its offset, and has to be appended in this turn. */
  isPinned = false;
  readonly #log: WritableLog;
  readonly #onFailure: (error: unknown) => void;
  readonly #results: Result[] = [];
  #batch: MetadataRecord[] = [];
  #offset: Offset = NO_OFFSET;
  #committedResults = 0;
  #failure: { readonly error: unknown } | null = null;

  /** `onFailure` is called if the log loses a batch that it had accepted. */
  constructor(log: WritableLog, onFailure: (error: unknown) => void) {
    this.#log = log;
    this.#onFailure = onFailure;
  }

  get unwritten(): number {
    return this.#batch.length;
  }

  get hasFailed(): boolean {
    return this.#failure !== null;
  }

  pinOffset(): Offset {
    this.isPinned = true;
    return (this.#log.nextOffset + this.#batch.length) as Offset;
  }

  add({ records, results }: Plan<Result>): void {
    for (const record of records) this.#batch.push(record);
    for (const result of results) this.#results.push(result);
  }

  fail(error: unknown): void {
    this.#failure ??= { error };
  }

  /** Returns the number of records. */
  flush(): number {
    const batch = this.#batch;
    this.#batch = [];
    this.isPinned = false;
    if (batch.length === 0 || this.hasFailed) return 0;
    if (this.commits.length > 0) probe("metadata change is split");
    const resultCount = this.#results.length;
    const before = this.#log.latest;
    const committed = this.#log.append(batch);
    const isAccepted = this.#log.latest !== before;
    const onCommit = ({ position }: MetadataImage): void => {
      this.#offset = position.offset;
      this.#committedResults = resultCount;
    };
    const onError = (error: unknown): void => {
      this.fail(error);
      if (isAccepted) this.#onFailure(error);
    };
    this.commits.push(committed.then(onCommit, onError));
    return batch.length;
  }

  async written(): Promise<Written<Result>> {
    // A result such as "already exists" may depend on uncommitted records.
    if (this.commits.length === 0) await this.#log.drained?.().catch((error: unknown) => this.fail(error));
    for (const commit of this.commits) await commit;
    const error = this.#failure?.error ?? null;
    if (error !== null && !(error instanceof KafkaError)) throw error;
    return { results: this.#results, offset: this.#offset, failure: error, committedResults: this.#committedResults };
  }
}

/** The results, of which those that were granted but not committed have become failures. */
export function outcomesOf<Result extends Outcome>(written: Omit<Written<Result>, "offset">): readonly Result[] {
  const { committedResults, failure, results } = written;
  if (failure === null) return results;
  const refusal = refused(failure.errorCode, failure.message);
  // A deposed controller's refusals may be outdated too.
  const isVoid = ({ errorCode }: Outcome): boolean =>
    errorCode === ErrorCode.NONE || failure.errorCode === ErrorCode.NOT_CONTROLLER;
  return results.map((result, at) => (at >= committedResults && isVoid(result) ? { ...result, ...refusal } : result));
}

/** For a request that only asks for validation. */
export function* withoutRecords<Result>(steps: Steps<Result>): Steps<Result> {
  for (const { results } of steps) yield { records: [], results };
}
