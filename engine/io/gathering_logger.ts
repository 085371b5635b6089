import type { Clock } from "./clock.ts";
import type { AdjustableLogger, LogFields, LogLevel, Logger } from "./logger.ts";
import { isAdjustable } from "./logger.ts";

/** The number of lines of one kind that are logged per GATHERING_MS. The rest are only counted. */
export const LINES_OF_A_KIND_MAX = 5;
export const GATHERING_MS = 10_000;

export interface GatheringRules {
  readonly linesMax: number;
  /** Classifies a line by `start`, its text up to the first colon. */
  kindOf(start: string): string;
}

const CLIENT_RULES: GatheringRules = { linesMax: LINES_OF_A_KIND_MAX, kindOf: (start) => start };

interface Kind {
  readonly level: LogLevel;
  readonly message: string;
  readonly sinceMs: number;
  told: number;
  untold: number;
}

/**
 * Rate-limits log lines that clients cause, so a thousand similar events produce a few lines and a count. Lines are of
 * one kind if they match up to the first colon.
 *
 * Owner: its creator, which calls `sweep` periodically and `end` at shutdown.
 */
export class GatheringLogger implements Logger {
  readonly #inner: Logger;
  readonly #clock: Clock;
  readonly #rules: GatheringRules;
  readonly #kinds = new Map<string, Kind>();

  protected constructor(inner: Logger, clock: Clock, rules: GatheringRules) {
    this.#rules = rules;
    this.#inner = inner;
    this.#clock = clock;
  }

  /** Its level can be changed if that of `inner` can. */
  static over(inner: Logger, clock: Clock, rules = CLIENT_RULES): GatheringLogger {
    if (isAdjustable(inner)) return new AdjustableGatheringLogger(inner, clock, rules);
    return new GatheringLogger(inner, clock, rules);
  }

  /** Debug lines are never suppressed. */
  debug(message: string, fields?: LogFields): void {
    this.#inner.debug(message, fields);
  }

  info(message: string, fields?: LogFields): void {
    this.#log("info", message, fields);
  }

  warn(message: string, fields?: LogFields): void {
    this.#log("warn", message, fields);
  }

  error(message: string, fields?: LogFields): void {
    this.#log("error", message, fields);
  }

  /** Logs the number of suppressed lines for each kind whose window has expired. */
  sweep(): void {
    const now = this.#clock.monotonicMs();
    for (const [key, kind] of this.#kinds) {
      if (now - kind.sinceMs < GATHERING_MS) continue;
      this.#kinds.delete(key);
      this.#logSuppressed(kind);
    }
  }

  end(): void {
    for (const kind of this.#kinds.values()) this.#logSuppressed(kind);
    this.#kinds.clear();
  }

  #log(level: LogLevel, message: string, fields: LogFields | undefined): void {
    // The debug level disables suppression.
    const inner = this.#inner;
    if (isAdjustable(inner) && inner.level === "debug") return inner[level](message, fields);
    const start = this.#rules.kindOf(message.split(":", 1)[0]!);
    const key = `${level} ${start}`;
    let kind = this.#kinds.get(key);
    if (kind === undefined) {
      kind = { level, message: start, sinceMs: this.#clock.monotonicMs(), told: 0, untold: 0 };
      this.#kinds.set(key, kind);
    }
    if (kind.told === this.#rules.linesMax) {
      kind.untold++;
      return;
    }
    kind.told++;
    this.#inner[level](message, fields);
  }

  #logSuppressed({ level, message, untold }: Kind): void {
    if (untold > 0) this.#inner[level](`${message}: more lines like this were suppressed`, { count: untold });
  }
}

class AdjustableGatheringLogger extends GatheringLogger implements AdjustableLogger {
  readonly #adjustable: AdjustableLogger;

  constructor(inner: AdjustableLogger, clock: Clock, rules: GatheringRules) {
    super(inner, clock, rules);
    this.#adjustable = inner;
  }

  get level(): LogLevel {
    return this.#adjustable.level;
  }

  set level(level: LogLevel) {
    this.#adjustable.level = level;
  }
}
