/** Bounds on the work that one schema or message may cause, since all of it runs on the broker's event loop. */
import { DataError, SchemaError } from "./schema.ts";

/** Characters of one schema. */
export const TEXT_MAX = 1024 * 1024;
/** Characters of a schema and all that it references. */
export const TOTAL_TEXT_MAX = 2 * TEXT_MAX;
/** Direct and indirect references of one schema. */
export const REFERENCES_MAX = 500;
/** Levels of nesting in a text, a message, or a walk through named types. */
export const DEPTH_MAX = 256;
/** A step is about the work of visiting one value. Unlike a clock, a count gives every node the same verdict. */
export const STEPS_MAX = 1_000_000;
/** Characters or bytes that are copied or compared in one step. */
export const CHARACTERS_PER_STEP = 16;
/** Problems that a compatibility check reports. */
export const PROBLEMS_MAX = 20;
/** Digits of a number that needs exact arithmetic, which takes quadratic time. */
export const DIGITS_MAX = 1000;
/** Characters of a full name. Every use of a short name repeats its namespace. */
export const NAME_MAX = 1024;
/** Characters of a regular expression with its repetitions written out. */
export const REGEX_LENGTH_MAX = 10_000;

type ErrorClass = typeof SchemaError | typeof DataError;

/** The steps that are left for one operation. */
export class Budget {
  #left = STEPS_MAX;
  readonly #errorClass: ErrorClass;
  readonly #subject: string;

  static forSchema(subject = "the schema"): Budget {
    return new Budget(SchemaError, subject);
  }

  static forComparison(): Budget {
    return new Budget(SchemaError, "the compatibility check");
  }

  static forData(): Budget {
    return new Budget(DataError, "the message");
  }

  private constructor(errorClass: ErrorClass, subject: string) {
    this.#errorClass = errorClass;
    this.#subject = subject;
  }

  spend(steps: number, depth = 0): void {
    if (depth > DEPTH_MAX) this.fail(`${this.#subject} exceeds the limit of ${DEPTH_MAX} levels of nesting`);
    if ((this.#left -= steps) < 0) this.fail(`${this.#subject} exceeds the limit of ${STEPS_MAX} steps of work`);
  }

  spendOnText(length: number): void {
    this.spend(length / CHARACTERS_PER_STEP);
  }

  /** Throws the error class of this operation. */
  fail(message: string): never {
    throw new this.#errorClass(message);
  }
}

export function withinTextLimit(text: string): string {
  if (text.length <= TEXT_MAX) return text;
  throw new SchemaError(`the schema exceeds the limit of ${TEXT_MAX} characters; split it with references`);
}

/** Shortens user input for an error message. */
export function excerpt(text: string): string {
  return text.length > 200 ? `${text.slice(0, 200)}...` : text;
}
