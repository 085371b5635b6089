import type { LogFields, Logger } from "../io/logger.ts";
import { SILENT_LOGGER } from "../io/logger.ts";

/** For what may lose data: a program without a logger gets a process warning, so that it is not silent. */
export function warnProgram(logger: Logger, message: string, fields?: LogFields): void {
  if (logger === SILENT_LOGGER) process.emitWarning(`millrace: ${message}`);
  else logger.warn(message, fields);
}
