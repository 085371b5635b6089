/**
 * Every registry continues after the highest id that it finds in the topic, and compaction removes permanently deleted
 * schemas. To keep their ids from being assigned again, a placeholder with a higher id is stored first. It is an
 * ordinary soft-deleted schema, so that Confluent's registry and Karapace respect it too. No client gets its id.
 */
import { NUMBER_MAX } from "./model.ts";
import type { Change } from "./model.ts";

export const RESERVATION_SUBJECT = "_millrace_reserved_id";

export function reservationAbove(highestId: number): Change {
  const id = Math.min(highestId + 1, NUMBER_MAX);
  const text = JSON.stringify({ type: "fixed", name: `ReservedId${id}`, size: 1 });
  return {
    kind: "version",
    value: { subject: RESERVATION_SUBJECT, version: 1, id, type: "AVRO", text, references: [], deleted: true },
  };
}

const IDS_SKIPPED_MIN = 1_000_000;
const IDS_SKIPPED_SPREAD = 10_000_000;
const MS_PER_SKIPPED_ID = 10;

/**
 * Skips the ids that a rewound log may have lost. The distance grows with the clock, so that a second restore of the
 * same backup also passes those of the first. It wraps around, and leaves half of the ids, because they have 31 bits.
 */
export function reservationAfterRewind(highestId: number, nowMs: number): Change {
  const skipped = IDS_SKIPPED_MIN + (Math.floor(nowMs / MS_PER_SKIPPED_ID) % IDS_SKIPPED_SPREAD);
  return reservationAbove(highestId + Math.min(skipped, Math.floor((NUMBER_MAX - highestId) / 2)));
}
