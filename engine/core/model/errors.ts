import { ErrorCode, errorName } from "./error_code.ts";

/**
 * An error with a code of the Kafka protocol. `code` is its name, as in `error.code === "OFFSET_OUT_OF_RANGE"`, and
 * `errorCode` its number.
 */
export class KafkaError extends Error {
  override readonly name = "KafkaError";
  readonly errorCode: ErrorCode;
  readonly code: string;

  constructor(errorCode: ErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.errorCode = errorCode;
    this.code = errorName(errorCode);
  }
}

/** A failed disk operation. After an I/O error or a failed fsync, the data directory accepts no further writes. */
export class DiskFault extends KafkaError {
  readonly stage: string;
  readonly path: string;
  /** The operating system's error code: "EIO", "ENOSPC", "EDQUOT", "EROFS" ... */
  readonly systemCode: string;

  constructor(stage: string, path: string, systemCode: string, cause?: unknown) {
    super(ErrorCode.KAFKA_STORAGE_ERROR, `${stage} ${path}: ${systemCode}`, cause);
    this.stage = stage;
    this.path = path;
    this.systemCode = systemCode;
  }
}

/** An invalid argument or setting. The message says what to do. The CLI exits with code 1. */
export class UsageError extends Error {
  override readonly name = "UsageError";
  readonly code = "USAGE";
}

/** The data directory cannot be used as it is: locked, foreign, newer, read-only, damaged. */
export class DataDirectoryError extends Error {
  override readonly name = "DataDirectoryError";
  readonly code: "LOCKED" | "FOREIGN" | "NEWER_FORMAT" | "READ_ONLY" | "DAMAGED";

  constructor(code: DataDirectoryError["code"], message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }
}

/** The error and its causes in one line, then the stack of the first. */
export function describeError(error: unknown): string {
  if (!Error.isError(error)) return String(error);
  const cause = error.cause === undefined ? "" : ` (caused by ${String(error.cause)})`;
  return `${error.stack ?? error.message}${cause}`;
}
