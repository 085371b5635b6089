import { UsageError } from "../../core/model/errors.ts";
import { parseLogLevel } from "../../io/logger.ts";
import type { LogLevel } from "../../io/logger.ts";
import type { Command, Flags } from "../../tools/shell/command.ts";

export const LOG_FLAGS: Command["flags"] = {
  "log-level": { kind: "text", value: "LEVEL", help: "debug, info, warn or error (default info)" },
  "json-log": { kind: "switch", help: "write log lines as JSON" },
};

export function logLevel(flags: Flags): LogLevel {
  const text = flags.text("log-level") ?? "info";
  const level = parseLogLevel(text);
  if (level === null) throw new UsageError(`--log-level ${text}: give debug, info, warn or error`);
  return level;
}
