import type { LogFields, Logger } from "../../io/logger.ts";
import type { Problem } from "../../core/model/problem.ts";

/** Forwards all log calls and retains the config warnings, which apply for the lifetime of the process. */
export class KeptWarnings implements Logger {
  readonly problems: Problem[] = [];
  readonly #logger: Logger;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  debug(message: string, fields?: LogFields): void {
    this.#logger.debug(message, fields);
  }

  info(message: string, fields?: LogFields): void {
    this.#logger.info(message, fields);
  }

  warn(message: string, fields: LogFields = {}): void {
    this.#logger.warn(message, fields);
    const details = Object.values(fields).map(String).join(", ");
    const reason = details === "" ? message : `${message}: ${details}`;
    this.problems.push({ kind: "config_not_in_force", reason });
  }

  error(message: string, fields?: LogFields): void {
    this.#logger.error(message, fields);
  }
}
