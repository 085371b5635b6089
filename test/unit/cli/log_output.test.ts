import { expect, test } from "bun:test";
import { LogOutput } from "../../../engine/tools/shell/log_output.ts";

test("a stalled reader gets the first MiB in order, and then the count of the other lines", async () => {
  const taken = [] as number[];
  const dropped = [] as number[];
  const stall = Promise.withResolvers<void>();
  const write = (line: Uint8Array) => (taken.push(line[0]!) === 1 ? stall.promise : null);
  const output = new LogOutput(write, (lines) => dropped.push(lines));
  for (let line = 0; line < 10; line++) output.write(new Uint8Array(256 * 1024).fill(line));
  expect([taken, dropped]).toEqual([[0], []]);
  stall.resolve();
  await output.draining;
  output.write(Uint8Array.of(10));
  expect([taken, dropped]).toEqual([[0, 1, 2, 3, 4, 10], [5]]);
});
