import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { PARTITIONS } from "./setting.ts";
import type { Setting } from "./setting.ts";

/** A fetch that has nothing else to send waits so long for the disk, whatever its `maxWaitMs` is. */
const DISK_WAIT_MS = 500;
const DISK_WAIT_MS_WITHOUT_MAX_WAIT = 10_000;

/** Each batch has one record, so its index is its offset. */
export class ModelLog {
  readonly batches: Uint8Array[] = [];
  start = 0;
  highWatermark = 0;
  /** Where the batches end that the fsync in flight covers. */
  syncing = 0;
  epoch = 0;
  isLed = true;
  isOpen = true;
  isCold = false;
  /** The offset of the batch with the flipped bit. */
  damaged = Infinity;
}

export interface Position {
  readonly offset: number;
  readonly epoch: number;
}

export interface Answer {
  readonly index: number;
  readonly errorCode: ErrorCode;
  readonly highWatermark: number;
  readonly logStartOffset: number;
  readonly batches: readonly Uint8Array[];
}

interface Offer extends Answer {
  /** Its batches, or its damage, are on the disk alone. */
  readonly isCold: boolean;
}

interface Waiting {
  readonly positions: readonly Position[];
  readonly sinceMs: number;
  stage: "opening" | "loading" | "parked";
  untilMs: number;
  isHurried: boolean;
}

/** FetchModel: when the one fetch of a client is answered, and with what. It shares no code with the broker. */
export class FetchModel {
  readonly logs = PARTITIONS.map(() => new ModelLog());
  nowMs = 0;
  isDeleted = false;
  waiting: Waiting | null = null;
  readonly #setting: Setting;
  #answers: Answer[][] = [];

  constructor(setting: Setting) {
    this.#setting = setting;
    this.logs.at(-1)!.isOpen = !setting.hasClosedLog;
  }

  /** The responses since the last call, each with all partitions. */
  takeAnswers(): Answer[][] {
    return this.#answers.splice(0);
  }

  /** Where the reader's records end. */
  endOf(log: ModelLog): number {
    return this.#setting.reader === "follower" ? log.batches.length : log.highWatermark;
  }

  fetch(positions: readonly Position[]): void {
    this.waiting = { positions, sinceMs: this.nowMs, stage: "parked", untilMs: 0, isHurried: false };
    this.#look();
  }

  hurry(): void {
    if (this.waiting === null) return;
    this.waiting.isHurried = true;
    if (this.waiting.stage === "parked") this.#look();
  }

  /** What a fetch waits for in this stage has happened. */
  completed(stage: "opening" | "loading"): void {
    if (this.waiting?.stage === stage) this.#look();
  }

  /** After any change. A parked fetch is free to notice an eviction early, and `isLoading` says that it has. */
  changed(isLoading: boolean): void {
    if (this.waiting === null) return;
    const isWoken = this.waiting.stage === "parked" && (isLoading || this.#isEnough(this.#offers()));
    if (isWoken || this.nowMs >= this.waiting.untilMs) this.#look();
  }

  #look(): void {
    const waiting = this.waiting!;
    const { maxWaitMs } = this.#setting;
    const offers = this.#offers();
    const answers = offers.map(({ isCold, ...answer }) => (isCold ? { ...answer, batches: [] } : answer));
    const isClosed = !this.isDeleted && this.logs.some(({ isOpen }) => !isOpen);
    let waitMs = waiting.isHurried || this.#isEnough(answers) ? 0 : maxWaitMs;
    waiting.stage = "parked";
    if (isClosed || offers.some(({ isCold }) => isCold)) {
      waiting.stage = isClosed ? "opening" : "loading";
      const hasSome = answers.some(({ batches, errorCode }) => batches.length > 0 || errorCode !== ErrorCode.NONE);
      waitMs = maxWaitMs === 0 ? DISK_WAIT_MS_WITHOUT_MAX_WAIT : Math.max(maxWaitMs, hasSome ? 0 : DISK_WAIT_MS);
    }
    waiting.untilMs = waiting.sinceMs + waitMs;
    if (this.nowMs < waiting.untilMs) return;
    this.#answers.push(answers);
    this.waiting = null;
  }

  #isEnough(answers: readonly Answer[]): boolean {
    if (answers.some(({ errorCode }) => errorCode !== ErrorCode.NONE)) return true;
    return answers.reduce((sum, { batches }) => sum + batches.length, 0) >= this.#setting.minBatches;
  }

  #offers(): Offer[] {
    return this.waiting!.positions.map((position, index) => {
      const log = this.logs[index]!;
      const errorCode = this.#errorOf(log, position);
      if (errorCode !== ErrorCode.NONE || !log.isOpen) {
        return { index, errorCode, highWatermark: -1, logStartOffset: -1, batches: [], isCold: false };
      }
      const { offset } = position;
      const batches = log.batches.slice(
        offset,
        Math.min(this.endOf(log), log.damaged < offset ? Infinity : log.damaged),
      );
      const isCold = log.isCold && offset < this.endOf(log);
      return { index, errorCode, highWatermark: log.highWatermark, logStartOffset: log.start, batches, isCold };
    });
  }

  #errorOf(log: ModelLog, { epoch, offset }: Position): ErrorCode {
    const { commit, isRecent, reader } = this.#setting;
    if (this.isDeleted) return isRecent ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    const mayReadFollower = isRecent && reader === "consumer";
    if (!log.isLed && !mayReadFollower) return ErrorCode.NOT_LEADER_OR_FOLLOWER;
    if (isRecent && epoch < log.epoch) return ErrorCode.FENCED_LEADER_EPOCH;
    if (offset < log.start || offset > log.batches.length) {
      return log.isLed ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NOT_LEADER_OR_FOLLOWER;
    }
    if (offset !== log.damaged || offset >= this.endOf(log) || log.isCold) return ErrorCode.NONE;
    const hasOtherCopy = reader === "consumer" && (commit === "replica" || !log.isLed);
    return hasOtherCopy ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.CORRUPT_MESSAGE;
  }
}
