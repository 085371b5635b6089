/** Implements the parts of bun:test that the tests use on top of vitest's globals. */
import type * as BunTest from "bun:test";

type Globals = typeof BunTest & { readonly expect: { addEqualityTesters(testers: readonly unknown[]): void } };

const { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } = globalThis as unknown as Globals;

const checking = <Value>(name: string, holds: (value: Value, ...wanted: Value[]) => boolean) => ({
  [name]: (value: unknown, ...wanted: Value[]) => ({
    pass: holds(value as Value, ...wanted),
    message: () => `${JSON.stringify(value)} ${name} ${JSON.stringify(wanted)}`,
  }),
});
expect.extend({
  ...checking<string>("toStartWith", (text, start) => text.startsWith(start)),
  ...checking<string>("toEndWith", (text, end) => text.endsWith(end)),
  ...checking<number>("toBeWithin", (value, from, to) => value >= from && value < to),
  ...checking("toBeString", (value) => typeof value === "string"),
  ...checking("toBeFunction", (value) => typeof value === "function"),
});
// To Bun, a Buffer equals a Uint8Array of the same bytes.
expect.addEqualityTesters([
  (one: unknown, other: unknown) =>
    one instanceof Uint8Array && other instanceof Uint8Array ? Buffer.compare(one, other) === 0 : undefined,
]);

export { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test };
export const { fn: mock, spyOn } = vi;
export function setDefaultTimeout(): void {}
