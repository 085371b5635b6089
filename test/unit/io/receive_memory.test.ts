import { expect, test } from "bun:test";
import { ReceiveMemory } from "../../../engine/io/bun/receive_memory.ts";
import { Chance } from "../../support/chance.ts";

/** Reads of any size, of which the last few are needed. Returns how many arrays that took. */
function receive(chance: Chance, readBytesMax: number, neededMax: number): number {
  const memory = new ReceiveMemory(2048);
  const arrays = new Set();
  let needed: { bytes: Uint8Array; fill: number }[] = [];
  for (let read = 0; read < 3_000; read++) {
    needed = needed.slice(Math.max(0, needed.length - chance.below(neededMax + 1)));
    const room = memory.makeRoom(needed.reduce((sum, { bytes }) => sum + bytes.length, 0));
    const fill = read % 256;
    needed.push({ bytes: memory.take(Math.min(room, 1 + chance.below(readBytesMax))).fill(fill), fill });
    arrays.add(memory.bytes);
    expect(room).toBeGreaterThanOrEqual(1024);
    expect(needed.every((one) => one.bytes.every((byte) => byte === one.fill))).toBe(true);
  }
  return arrays.size;
}

test("what is needed is never written over", () => {
  expect(receive(new Chance(1), 2_000, 30)).toBeGreaterThan(2);
});

test("two arrays do for ever while little is needed", () => {
  expect(receive(new Chance(2), 200, 5)).toBe(2);
});
