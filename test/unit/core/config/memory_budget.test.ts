import { expect, test } from "bun:test";
import { cleanerSettings } from "../../../../engine/cluster/store/store_settings.ts";
import { parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { planMemory } from "../../../../engine/core/config/broker_config_memory.ts";

const MIB = 1024 * 1024;
const parse = (properties: Record<string, string>) => parseBrokerConfig(new Map(Object.entries(properties)));

test.each([
  [32, 16],
  [512, 128],
  [65_536, 1_024],
  [Infinity, 1_024],
])("with %d MiB of memory the budget is %d MiB", (machine, total) => {
  const { dedupeBytes, requestBytes, responseBytes, tailBytes, totalBytes, unpackedBytes } = planMemory(
    parse({}).config!,
    machine * MIB,
  );
  expect([totalBytes, requestBytes + tailBytes + responseBytes + 2 * unpackedBytes + dedupeBytes]).toEqual([
    total * MIB,
    total * MIB,
  ]);
});

test("a budget that was meant as megabytes is refused", () => {
  expect(parse({ "memory.budget.bytes": "256" }).problems.join()).toContain("at least 16777216");
});

test("the cleaners share their part, unless their size is set", () => {
  const properties = { "memory.budget.bytes": String(256 * MIB), "log.dirs": "/a,/b" };
  expect(cleanerSettings(parse(properties).config!).dedupeBufferBytes).toBe(16 * MIB);
  expect(
    cleanerSettings(parse({ ...properties, "log.cleaner.dedupe.buffer.size": "99000000" }).config!).dedupeBufferBytes,
  ).toBe(99_000_000);
});
