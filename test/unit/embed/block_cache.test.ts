import { expect, test } from "bun:test";
import { BlockCache } from "../../../engine/database/keys/runs/block_cache.ts";
import { Chance } from "../../support/chance.ts";

test("over many laps, a block is either intact or reported as gone, and the newest stay", () => {
  const cache = new BlockCache(256);
  const chance = new Chance(1);
  expect(cache.startOf(cache.add(new Uint8Array(17)))).toBe(-1);
  const added = [];
  for (let id = 1; id < 256; id++) {
    const block = Buffer.alloc(1 + chance.below(16), id);
    added.push({ block, address: cache.add(block) });
    const kept = added.filter(({ address }) => cache.startOf(address) >= 0);
    expect(kept.slice(-14)).toEqual(added.slice(-14));
    for (const each of kept) {
      const start = cache.startOf(each.address);
      expect(cache.bytes.subarray(start, start + each.block.length)).toEqual(each.block);
    }
  }
});
