/** The message indexes with which a Protobuf payload says which message of its schema it is. */
import { DataError } from "../../../registry/formats/schema.ts";
import type { Schema } from "../../../registry/formats/schema.ts";

const namesByPath = new WeakMap<Schema, Map<string, string | null>>();

/** `payload` must have been accepted or produced by its schema. */
export function messageIndexes(payload: Uint8Array): { readonly path: string; readonly bytes: number } {
  let at = 0;
  const next = (): number => {
    let value = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) value |= ((byte = payload[at++] ?? 0) & 0x7f) << shift;
    return value >>> 1;
  };
  const indexes = Array.from({ length: Math.min(next(), payload.length) }, next);
  return { path: indexes.join(".") || "0", bytes: at };
}

/** Finds the message that encodes `json` with the payload's indexes. Returns null for other formats. */
export function messageNameOf(schema: Schema, payload: Uint8Array, json: string): string | null {
  if (schema.type !== "PROTOBUF") return null;
  const { path } = messageIndexes(payload);
  const names = namesByPath.get(schema) ?? new Map<string, string | null>();
  namesByPath.set(schema, names);
  // Most messages accept the empty object. Those with required fields need the real data.
  const nameFor = (sample: string) => schema.recordNames().find((name) => pathOf(schema, sample, name) === path);
  if (!names.has(path)) names.set(path, nameFor("{}") ?? nameFor(json) ?? null);
  return names.get(path)!;
}

function pathOf(schema: Schema, json: string, name: string): string | null {
  try {
    return messageIndexes(schema.encode(json, name)).path;
  } catch (error) {
    if (error instanceof DataError) return null;
    throw error;
  }
}
