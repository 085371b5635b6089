/** Deep equality of primitives, arrays and plain objects. A property that is undefined counts as absent. */
export function isSameData(one: unknown, other: unknown): boolean {
  if (!isObject(one) || !isObject(other)) return Object.is(one, other);
  if (Array.isArray(one) !== Array.isArray(other) || one["length"] !== other["length"]) return false;
  return Object.keys({ ...one, ...other }).every((key) => isSameData(one[key], other[key]));
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
