import { compileRegex } from "../../../io/linear_regex.ts";
import type { LinearRegex } from "../../../io/linear_regex.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { TimestampMs } from "../../../core/model/offsets.ts";
import type { Transaction } from "./transaction.ts";
import { stateOfName } from "./transaction_state.ts";
import type { TransactionState } from "./transaction_state.ts";

/** What ListTransactions asks for. Empty lists, a negative duration, and null or "" ask for everything. */
export interface ListFilter {
  readonly states: readonly string[];
  readonly producerIds: readonly number[];
  /** Only those that began longer ago. */
  readonly durationMs: number;
  /** A regular expression that the whole transactional id matches (KIP-1152). */
  readonly idPattern: string | null;
}

/** Longer ones are refused: they only serve to keep a broker busy. */
const PATTERN_CHARACTERS_MAX = 1024;
/** An id of 32767 characters would keep the loop for a second: such ids match no pattern. */
const MATCHED_CHARACTERS_MAX = 1024;

/**
 * A filter made ready. Patterns are RE2's, matched in time linear to the id; of Java's syntax only
 * back-references and look-around are missing. Throws KafkaError INVALID_REGULAR_EXPRESSION.
 */
export class ListMatcher {
  /** State names that mean nothing; they match nothing either. */
  readonly unknownStates: readonly string[];
  readonly #filter: ListFilter;
  readonly #states: ReadonlySet<TransactionState>;
  readonly #producerIds: ReadonlySet<number>;
  readonly #pattern: LinearRegex | null;

  constructor(filter: ListFilter) {
    this.#filter = filter;
    this.#states = new Set(filter.states.map(stateOfName).filter((state) => state !== null));
    this.unknownStates = filter.states.filter((name) => stateOfName(name) === null);
    this.#producerIds = new Set(filter.producerIds);
    this.#pattern = filter.idPattern === null || filter.idPattern === "" ? null : compile(filter.idPattern);
  }

  matches(transaction: Transaction, nowMs: TimestampMs): boolean {
    const { durationMs, producerIds, states } = this.#filter;
    if (producerIds.length > 0 && !this.#producerIds.has(transaction.producerId)) return false;
    if (states.length > 0 && !this.#states.has(transaction.state)) return false;
    if (durationMs >= 0 && nowMs - transaction.startedMs <= durationMs) return false;
    if (this.#pattern === null) return true;
    const { transactionalId } = transaction;
    return transactionalId.length <= MATCHED_CHARACTERS_MAX && this.#pattern(transactionalId);
  }

  get hasPattern(): boolean {
    return this.#pattern !== null;
  }
}

function compile(pattern: string): LinearRegex {
  if (pattern.length > PATTERN_CHARACTERS_MAX) {
    const text = `a pattern of ${pattern.length} characters is longer than ${PATTERN_CHARACTERS_MAX}`;
    throw new KafkaError(ErrorCode.INVALID_REGULAR_EXPRESSION, text);
  }
  const regex = compileRegex(pattern);
  if (typeof regex !== "string") return regex;
  const text = `the pattern ${pattern} is not a regular expression: ${regex}`;
  throw new KafkaError(ErrorCode.INVALID_REGULAR_EXPRESSION, text);
}
