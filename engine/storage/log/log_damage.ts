import { ErrorCode } from "../../core/model/error_code.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import { type SegmentDamage, intactSegments } from "./damage.ts";
import type { LogParts } from "./log_parts.ts";
import { floorIndex } from "./read_planner.ts";

const NO_DAMAGE: readonly SegmentDamage[] = [];

/** Connects a log with the scrub: readers report suspicions, and no read returns what the scrub has found. */
export class LogDamage {
  readonly #parts: LogParts;
  #known = NO_DAMAGE;

  constructor(parts: LogParts) {
    this.#parts = parts;
  }

  get known(): readonly SegmentDamage[] {
    return this.#known;
  }

  /** Replaces all earlier findings. */
  report(findings: readonly SegmentDamage[]): void {
    this.#known = findings;
  }

  /** A reader has failed at `offset`, so the scrub verifies that segment early. `isCertain`: on a bad batch. */
  suspect(offset: Offset, isCertain = false): void {
    const { environment, log, segments } = this.#parts;
    const segment = segments.all[floorIndex(segments.all, offset)];
    if (segment === undefined) return;
    environment.suspects.add(segment.file, { topic: log.topic, partition: log.partition, offset }, isCertain);
  }

  /** Throws if `from` is damaged. In a cluster, the error makes clients look for the new leader and retry. */
  intactFrom(from: Offset): readonly ReadableSegment[] {
    const { environment, segments } = this.#parts;
    if (this.#known.length === 0) return segments.all;
    const errorCode = environment.hasPeers ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.CORRUPT_MESSAGE;
    return intactSegments(segments.all, this.#known, from, errorCode);
  }
}
