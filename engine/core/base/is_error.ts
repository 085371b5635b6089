/** Also recognizes errors from another realm: under jest, node:fs errors fail `instanceof Error`. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === "[object Error]";
}
