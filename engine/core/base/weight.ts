const STRING_BYTES = 32;
const OBJECT_BYTES = 32;
const FIELD_BYTES = 8;
const BUFFER_BYTES = 96;
const TABLE_BYTES = 256;
const ENTRY_BYTES = 48;

/** Estimates the memory of plain data without cycles. The values of a Map or Set must be of one type. */
export function weightOf(value: unknown): number {
  if (typeof value === "string") return value === "" ? 0 : STRING_BYTES + value.length;
  if (typeof value !== "object" || value === null) return 0;
  if (value instanceof Uint8Array) return BUFFER_BYTES + value.length;
  if (value instanceof Map || value instanceof Set) {
    if (value.size === 0) return OBJECT_BYTES;
    const keys = value instanceof Map ? weightOfAll(value.keys()) : 0;
    return TABLE_BYTES + ENTRY_BYTES * value.size + keys + weightOfAll(value.values());
  }
  const fields = Array.isArray(value) ? (value as unknown[]) : Object.values(value);
  return fields.reduce<number>((sum, field) => sum + FIELD_BYTES + weightOf(field), OBJECT_BYTES);
}

function weightOfAll(values: Iterable<unknown>): number {
  let sum = 0;
  for (const value of values) {
    // An assignment may have 100,000 partitions.
    if (typeof value === "number") return 0;
    sum += weightOf(value);
  }
  return sum;
}
