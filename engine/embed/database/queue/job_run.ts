import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { RecordInput } from "../../../core/model/records.ts";
import { util } from "../../../io/late_packages.ts";
import type { Job, RecordAddress } from "../api.ts";
import { AtomicBuilder } from "../atomic_write.ts";
import type { PlannedWrite } from "../backend.ts";
import { JOB_BYTES_MAX, TIME_MS_MAX, delayed } from "./add_jobs.ts";
import { Outcome } from "./outcomes.ts";
import type { Outcomes } from "./outcomes.ts";
import { writeOf } from "./queue_topics.ts";
import type { QueueCodec } from "./queue_topics.ts";
import type { Delivery } from "./share_session.ts";
import {
  ID_HEADER,
  attemptOf,
  idOfAddress,
  ownHeader,
  sizeOf,
  withOwnHeaders,
} from "../../../server/coordinators/share/stored_job.ts";

const ERROR_LENGTH_MAX = 8_192;
/** A job of the largest size still fits with the queue's own headers. */
const RETRY_BYTES_MAX = JOB_BYTES_MAX + 4_096;

export function leaseLost(reason: string, cause?: unknown): KafkaError {
  return new KafkaError(ErrorCode.INVALID_RECORD_STATE, `this worker has lost the job's lease: ${reason}`, cause);
}

/** One delivery of a job to this worker, and what can become of it. */
export class JobRun {
  readonly delivery: Delivery;
  /** Why this worker does not hold the job any more. */
  loss: KafkaError | null = null;
  /** Its handler has resolved. */
  isDone = false;
  /** How many calls of `close` its handler is waiting for. */
  closeCalls = 0;
  readonly #queue: QueueCodec;
  readonly #outcomes: Outcomes;
  readonly #pause: (error: unknown) => Promise<void>;
  // Most jobs need neither of these.
  #outcome: Outcome | null = null;
  #abort: AbortController | null = null;

  constructor(queue: QueueCodec, outcomes: Outcomes, delivery: Delivery, pause: (error: unknown) => Promise<void>) {
    this.delivery = delivery;
    this.#queue = queue;
    this.#outcomes = outcomes;
    this.#pause = pause;
  }

  get address(): string {
    return idOfAddress({ partition: this.delivery.session.route.index, offset: this.delivery.record.offset });
  }

  get id(): string {
    return ownHeader(this.delivery.record, ID_HEADER) ?? this.address;
  }

  get attempt(): number {
    return attemptOf(this.delivery.record);
  }

  get outcome(): Outcome {
    const { leaderEpoch, record } = this.delivery;
    return (this.#outcome ??= new Outcome(this.#outcomes, leaderEpoch, record.offset, (error) => this.#waitOut(error)));
  }

  get isSettled(): boolean {
    return this.#outcome?.isSettled === true;
  }

  get signal(): AbortSignal {
    this.#abort ??= new AbortController();
    if (this.loss !== null) this.#abort.abort(this.loss);
    return this.#abort.signal;
  }

  /** A handler that has used its signal may have returned early because of it. */
  get wasAborted(): boolean {
    return this.#abort?.signal.aborted === true;
  }

  lose(reason: KafkaError): void {
    this.loss ??= reason;
    this.#abort?.abort(this.loss);
  }

  /** Throws UsageError if the value cannot be decoded. */
  toJob(): Job<unknown> {
    const { record, session } = this.delivery;
    const { headers, value } = this.#queue.decode(record, session.route.index, record.offset);
    return new JobHandle(this, value, headers);
  }

  atomic(): AtomicBuilder {
    const { session } = this.#queue.topics;
    session.requireOpen();
    return new AtomicBuilder(session, (write, { signal }) => this.#commit(write, signal));
  }

  /** With a delay of null the job is dead. */
  async fail(error: unknown, delayMs: number | null): Promise<void> {
    const { topics } = this.#queue;
    const { record } = this.delivery;
    if (delayMs === null || sizeOf(record) > RETRY_BYTES_MAX) {
      const dead = topics.bury(withOwnHeaders(record, this.id, this.attempt), this.address, textOf(error));
      await this.outcome.settle(writeOf([dead]));
      return;
    }
    const next: RecordInput = withOwnHeaders(record, this.id, this.attempt + 1);
    if (topics.clock.hasStepped) await topics.clock.sync();
    const dueMs = Math.min(topics.clock.latestMs + delayMs, TIME_MS_MAX);
    // Also without a delay, because only the state topic takes records on a nearly full disk.
    await this.outcome.settle(writeOf([delayed(topics, next, dueMs)]));
    topics.onDue(dueMs);
  }

  /** The job keeps its lease while the disk refuses its outcome, so that its handler need not run again. */
  async #waitOut(error: unknown): Promise<void> {
    const isOfDisk = (each: unknown): boolean => (each as KafkaError)?.errorCode === ErrorCode.KAFKA_STORAGE_ERROR;
    if (!isOfDisk(error) && !isOfDisk((error as Error)?.cause)) throw error;
    if (this.loss === null) await this.#pause(error);
    if (this.loss !== null) throw error;
  }

  async #commit(write: PlannedWrite, signal: AbortSignal | undefined): Promise<RecordAddress[]> {
    const { topics } = this.#queue;
    const addresses = this.isDone ? null : await this.outcome.settle(write, (whole) => topics.write(whole, signal));
    if (addresses !== null) return addresses;
    // Not a ConflictError, after which a handler would decide again.
    const reason = "by another delivery, an earlier commit or its handler's return";
    throw new KafkaError(ErrorCode.INVALID_RECORD_STATE, `nothing was written: the job is finished, ${reason}`);
  }
}

/** Implements `Job` of api.ts. `atomic` is bound, so that a handler can destructure it. */
class JobHandle implements Job<unknown> {
  readonly id: string;
  readonly value: unknown;
  readonly headers: Job<unknown>["headers"];
  readonly attempt: number;
  readonly atomic: Job<unknown>["atomic"];
  readonly #run: JobRun;

  constructor(run: JobRun, value: unknown, headers: Job<unknown>["headers"]) {
    this.id = run.id;
    this.value = value;
    this.headers = headers;
    this.attempt = run.attempt;
    this.atomic = () => run.atomic();
    this.#run = run;
  }

  get signal(): AbortSignal {
    return this.#run.signal;
  }
}

/** A handler can throw anything. */
function textOf(error: unknown): string {
  const text = typeof error === "string" ? error : util().inspect(error, { depth: 4, customInspect: false });
  return text.slice(0, ERROR_LENGTH_MAX).toWellFormed();
}
