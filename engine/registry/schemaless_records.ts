import type { StoredRecord } from "../core/model/records.ts";
import { parseJsonObject } from "../core/base/json_object.ts";
import { latin1Of } from "../io/text_bytes.ts";
import { COMPANION_HEADER, COMPANION_MARK } from "../storage/erasure/companions.ts";
import { isErasureRecord, noteOf } from "../storage/erasure/erasure_record.ts";

/** The topic's own erasure records and companions have no schema. A header alone does not make a record one of them. */
export function needsNoSchema(record: StoredRecord, erasureId: string | null): boolean {
  const { headers, key, value } = record;
  if (headers.length === 0 || key === null) return false;
  if (isErasureRecord(record)) return noteOf(record, record.offset)?.id === erasureId;
  if (headers.length > 1 || headers[0]!.key !== COMPANION_HEADER || headers[0]!.value !== null) return false;
  return latin1Of(key, 0, key.length).includes(COMPANION_MARK) && (value === null || parseJsonObject(value) !== null);
}
