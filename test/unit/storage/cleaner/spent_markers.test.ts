import { expect, test } from "bun:test";
import { SpentMarkers } from "../../../../engine/storage/cleaner/spent_markers.ts";

test("a marker is spent unless data or a snapshot shows its transaction as open", () => {
  const markers = new SpentMarkers([7, 4]);
  markers.kept(1);
  expect([1, 3, 5, 7, 9].map((offset) => markers.ends(1, offset))).toEqual([false, true, true, false, true]);
  expect(markers.ends(2, 11)).toBe(false);
});
