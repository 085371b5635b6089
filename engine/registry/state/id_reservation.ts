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
