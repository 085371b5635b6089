import { UsageError } from "../../core/model/errors.ts";

const STATUS = {
  bad: "400 Bad Request",
  unauthenticated: "401 Unauthorized",
  forbidden: "403 Forbidden",
  missing: "404 Not Found",
  conflict: "409 Conflict",
  busy: "429 Too Many Requests",
  away: "503 Service Unavailable",
} as const;

/** Rejects a web UI request with an HTTP status. The message is shown to the user. */
export class Refusal extends Error {
  readonly status: string;

  constructor(kind: keyof typeof STATUS, message: string) {
    super(message);
    this.status = STATUS[kind];
  }
}

/** A `catch` handler for code that the commands share, where a UsageError means that the user's input is wrong. */
export function asBadRequest(error: unknown): never {
  throw error instanceof UsageError ? new Refusal("bad", error.message) : error;
}
