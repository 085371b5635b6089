/**
 * Confluent's wire format: a zero byte and the schema id as a big-endian int32, or a one and the schema's GUID, then
 * the payload. The frame may be in a header instead, followed there by Protobuf's message indexes.
 */
import type { RecordHeader, RecordInput } from "../../core/model/records.ts";
import { uuidText } from "./text_forms.ts";

export const PARTS = ["key", "value"] as const;
export type Part = (typeof PARTS)[number];

export const FRAME_BYTES = 5;
export const GUID_FRAME_BYTES = 17;
export const GUID_MAGIC = 1;

export function headerName(part: Part): string {
  return part === "key" ? "__key_schema_id" : "__value_schema_id";
}

export function schemaHeaderOf({ headers }: RecordInput, part: Part): RecordHeader | undefined {
  return headers?.findLast(({ key }) => key === headerName(part));
}

/** Returns the id or the GUID, or null if the header has neither. */
export function nameInHeader(header: Uint8Array): number | string | null {
  const isGuid = header[0] === GUID_MAGIC && header.length >= GUID_FRAME_BYTES;
  return isGuid ? uuidText(header.subarray(1, GUID_FRAME_BYTES)) : schemaIdOf(header);
}

/** Returns null if the bytes do not start with a schema id. */
export function schemaIdOf(bytes: Uint8Array): number | null {
  if (bytes.length < FRAME_BYTES || bytes[0] !== 0) return null;
  const id = (bytes[1]! << 24) | (bytes[2]! << 16) | (bytes[3]! << 8) | bytes[4]!;
  return id < 0 ? null : id;
}

export function framed(id: number, payload: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(FRAME_BYTES + payload.length);
  new DataView(bytes.buffer).setInt32(1, id);
  bytes.set(payload, FRAME_BYTES);
  return bytes;
}
