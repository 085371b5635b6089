/** Responses, before they get the headers that all of them have. */
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { UnknownOutcomeError } from "../../core/model/unknown_outcome.ts";

export type ReplyHeaders = Record<string, string>;

export interface Reply {
  readonly status: number;
  /** The handler adds to them. */
  readonly headers: ReplyHeaders;
  readonly body?: string | Uint8Array | ReadableStream<Uint8Array>;
}

/** Ends a request with a status, and with a message for the client. */
export class HttpRefusal extends Error {
  readonly status: number;
  readonly headers: ReplyHeaders;

  constructor(status: number, message: string, headers: ReplyHeaders = {}) {
    super(message);
    this.status = status;
    this.headers = status === 429 || status === 503 ? { ...headers, "retry-after": "1" } : headers;
  }

  get reply(): Reply {
    const headers = { ...this.headers, "content-type": "text/plain; charset=utf-8" };
    return { status: this.status, headers, body: `${this.message}\n` };
  }
}

const STATUS_OF_CODE: ReadonlyMap<ErrorCode, number> = new Map([
  [ErrorCode.INVALID_TOPIC_EXCEPTION, 400],
  [ErrorCode.INVALID_RECORD, 400],
  [ErrorCode.SASL_AUTHENTICATION_FAILED, 401],
  [ErrorCode.TOPIC_AUTHORIZATION_FAILED, 403],
  [ErrorCode.CLUSTER_AUTHORIZATION_FAILED, 403],
  [ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, 403],
  [ErrorCode.POLICY_VIOLATION, 403],
  [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 404],
  [ErrorCode.UNKNOWN_TOPIC_ID, 404],
  [ErrorCode.OFFSET_OUT_OF_RANGE, 410],
  [ErrorCode.MESSAGE_TOO_LARGE, 413],
  [ErrorCode.RECORD_LIST_TOO_LARGE, 413],
  [ErrorCode.UNSUPPORTED_VERSION, 501],
]);
const NO_TRANSACTION =
  "a write of over one batch is a transaction: send less at once, or allow it with `millrace acls --add " +
  "--allow-principal User:NAME --operation Write --transactional-id millrace- --resource-pattern-type prefixed`";

/** Null for an error whose message is for the log, because it may name files or brokers. */
export function refusalOf(error: unknown): HttpRefusal | null {
  if (error instanceof HttpRefusal) return error;
  const status = error instanceof KafkaError ? STATUS_OF_CODE.get(error.errorCode) : undefined;
  if (status === undefined) return null;
  const { errorCode, message } = error as KafkaError;
  return new HttpRefusal(
    status,
    errorCode === ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED ? NO_TRANSACTION : message,
  );
}

export function failureOf(error: unknown): HttpRefusal {
  if (error instanceof UnknownOutcomeError) {
    return new HttpRefusal(503, "the write may have taken effect: with a Producer-Id, it is safe to repeat");
  }
  if (error instanceof KafkaError || error instanceof ConnectionLost) {
    return new HttpRefusal(503, `the log is unavailable (${error.code}): retry`);
  }
  return new HttpRefusal(500, "the request failed: the server's log has the reason");
}
