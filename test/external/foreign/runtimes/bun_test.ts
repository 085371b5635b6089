/** What the tests take from bun:test, over vitest's globals. */
const { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } = globalThis as any;

const checking = (name: string, holds: (value: any, ...wanted: any[]) => boolean) => ({
  [name]: (value: unknown, ...wanted: unknown[]) => ({ pass: holds(value, ...wanted), message: () => `${value} ${name} ${wanted}` }),
});
expect.extend({
  ...checking("toStartWith", (text, start) => text.startsWith(start)),
  ...checking("toEndWith", (text, end) => text.endsWith(end)),
  ...checking("toBeWithin", (value, from, to) => value >= from && value < to),
  ...checking("toBeString", (value) => typeof value === "string"),
  ...checking("toBeFunction", (value) => typeof value === "function"),
});
// To Bun, a Buffer equals a Uint8Array of the same bytes.
expect.addEqualityTesters([
  (one: unknown, other: unknown) => one instanceof Uint8Array && other instanceof Uint8Array ? Buffer.compare(one, other) === 0 : undefined,
]);

export { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test };
export const { fn: mock, spyOn } = vi;
export function setDefaultTimeout(): void {}
