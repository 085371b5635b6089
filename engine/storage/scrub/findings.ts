import { assert } from "../../core/base/assert.ts";
import type { Logger } from "../../io/logger.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { Log } from "../log/log.ts";
import { damageText } from "../log/damage.ts";
import type { DamagedRange } from "../log/damage.ts";
import type { LogPlace } from "../segment/scrub_note.ts";
import type { ScrubEntry, ScrubTarget } from "./scrub_targets.ts";

/** The damage of one segment. */
export interface Finding {
  readonly target: ScrubTarget;
  ranges: readonly DamagedRange[];
  /** Why the last repair failed. */
  obstacle: string | null;
  retryAtMs: number;
  retryDelayMs: number;
}

/** For metrics. */
export interface PartitionDamage {
  readonly topic: string;
  readonly partition: number;
  readonly range: DamagedRange;
}

/** The damage that is known in one data directory. It keeps `Log.damage` of the open logs up to date. */
export class Findings {
  readonly #logger: Logger;
  readonly #logStartOf: (entry: ScrubEntry) => Offset;
  #all: readonly Finding[] = [];

  constructor(logger: Logger, logStartOf: (entry: ScrubEntry) => Offset) {
    this.#logger = logger;
    this.#logStartOf = logStartOf;
  }

  get all(): readonly Finding[] {
    return this.#all;
  }

  /** The damaged ranges that extend beyond the log start offset. */
  liveRanges({ ranges, target }: Finding): DamagedRange[] {
    const logStart = this.#logStartOf(target.entry);
    return ranges.filter(({ to }) => to > logStart);
  }

  /** The result of a scan replaces what was known of the segment. False: nothing was or is damaged there. */
  record(target: ScrubTarget, ranges: readonly DamagedRange[]): boolean {
    const known = this.#all.find(
      (each) => each.target.entry === target.entry && each.target.baseOffset === target.baseOffset,
    );
    if (known !== undefined) this.forget(known);
    if (ranges.length === 0) return known !== undefined;
    const finding: Finding = { target, ranges, obstacle: null, retryAtMs: 0, retryDelayMs: 0 };
    this.#all = [...this.#all, finding];
    this.#publish(target.log);
    const {
      entry: { partition, topic },
      path,
    } = target;
    for (const range of this.liveRanges(finding)) {
      if (known?.ranges.some(({ from }) => from === range.from) === true) continue;
      this.#logger.error("a log is damaged", { topic, partition, reason: damageText(path, range) });
    }
    return true;
  }

  repaired(finding: Finding, range: DamagedRange): void {
    assert(finding.ranges.includes(range), "a repaired range is not part of its finding", range.from);
    finding.ranges = finding.ranges.filter((each) => each !== range);
    if (finding.ranges.length === 0) this.forget(finding);
    else this.#publish(finding.target.log);
  }

  forget(finding: Finding): void {
    this.#all = this.#all.filter((each) => each !== finding);
    this.#publish(finding.target.log);
  }

  *damage(): Generator<PartitionDamage, void, undefined> {
    for (const finding of this.#all) {
      const { partition, topic } = finding.target.entry;
      for (const range of this.liveRanges(finding)) yield { topic, partition, range };
    }
  }

  *problems(): Generator<Problem, void, undefined> {
    for (const finding of this.#all) {
      const {
        obstacle,
        target: {
          entry: { partition, topic },
          path,
        },
      } = finding;
      for (const range of this.liveRanges(finding)) {
        const reason = damageText(path, range) + (obstacle === null ? "" : `; not repaired: ${obstacle}`);
        yield { kind: "log_damaged", reason, topic, partition, path };
      }
    }
  }

  #publish(log: Log | null): void {
    if (log === null) return;
    const damage = this.#all
      .filter(({ target }) => target.log === log)
      .map(({ ranges, target }) => ({ file: target.file!, ranges }));
    log.damage.report(damage);
  }
}

export function placeOf({
  ranges,
  target: {
    entry: { partition, topic },
  },
}: Finding): LogPlace {
  return { topic, partition, offset: ranges[0]!.from };
}
