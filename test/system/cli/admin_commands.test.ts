import { describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { knownBrokerConfigs } from "../../../engine/core/config/broker_config_table.ts";
import { parsePairs } from "../../../engine/tools/admin/configs/config_changes.ts";
import { durationMs, timeOf } from "../../../engine/tools/admin/groups/group_reset.ts";
import { tableText } from "../../../engine/tools/shell/table.ts";
import { cliWorld, millrace, printed } from "../../support/cli/harness.ts";

const world = cliWorld();

async function topicWith(name: string, records: number, partitions = 1): Promise<void> {
  await printed(["topics", ...world.at, "--create", "--topic", name, "--partitions", `${partitions}`]);
  if (records === 0) return;
  const lines = Array.from({ length: records }, (_, index) => `record ${index}\n`).join("");
  await printed(["produce", ...world.at, "--topic", name], lines);
}

describe("get-offsets", () => {
  test("prints ends and beginnings of what was asked for", async () => {
    await topicWith("counted", 7);
    await topicWith("counted.wide", 0, 3);
    const at = (...args: string[]) => printed(["get-offsets", ...world.at, ...args]);
    expect(await at("--topic", "counted")).toBe("counted:0:7\n");
    expect(await at("--topic", "counted", "--time", "earliest")).toBe("counted:0:0\n");
    expect(await at("--topic-partitions", "counted.wide:1-,counted:0")).toBe(
      "counted:0:7\ncounted.wide:1:0\ncounted.wide:2:0\n",
    );
    expect(await at("--topic-partitions", "counted.wide:1")).toBe("counted.wide:1:0\n");
    const json = await at("--topic", "counted.wide", "--partitions", "0,2", "--json");
    expect(JSON.parse(json)).toEqual([
      { topic: "counted.wide", partition: 0, offset: 0 },
      { topic: "counted.wide", partition: 2, offset: 0 },
    ]);
    // Nothing is as new as that: no offset.
    expect(await at("--topic", "counted", "--time", "99999999999999")).toBe("counted:0:\n");
  });

  test("refuses what matches nothing, and a time that is none", async () => {
    for (const args of [["--topic", "absent"], ["--time", "soon"]]) {
      const { code, error } = await millrace(["get-offsets", ...world.at, ...args]);
      expect([code, error.split("\n").length]).toEqual([1, 2]);
    }
  });
});

describe("delete-records", () => {
  test("moves the first offset, from flags and from a file", async () => {
    await topicWith("trimmed", 20);
    const first = () => printed(["get-offsets", ...world.at, "--topic", "trimmed", "--time", "earliest"]);
    await printed(["delete-records", ...world.at, "--topic", "trimmed", "--before-offset", "5"]);
    expect(await first()).toBe("trimmed:0:5\n");
    const file = join(world.root, "cut.json");
    writeFileSync(file, JSON.stringify({ partitions: [{ topic: "trimmed", partition: 0, offset: 9 }], version: 1 }));
    const out = await printed(["delete-records", ...world.at, "--offset-json-file", file]);
    expect(out).toContain("partition: trimmed-0\tlow_watermark: 9");
    expect(await first()).toBe("trimmed:0:9\n");
  });

  test("an offset beyond the end fails and changes nothing", async () => {
    await topicWith("kept", 3);
    const { code, out } = await millrace([
      "delete-records", ...world.at, "--topic", "kept", "--before-offset", "4",
    ]);
    expect(code).toBe(1);
    expect(out).toContain("error: the offset is not in the log");
    expect(await printed(["get-offsets", ...world.at, "--topic", "kept", "--time", "-2"])).toBe("kept:0:0\n");
  });
});

describe("configs", () => {
  test("sets, shows and takes away", async () => {
    await topicWith("tuned", 0);
    const configs = (...args: string[]) => printed(["configs", ...world.at, "--topic", "tuned", ...args]);
    await configs("--alter", "--add-config", "retention.ms=1000,cleanup.policy=[compact,delete]");
    const shown = await configs("--describe");
    expect(shown).toContain("Dynamic configs for topic tuned are:\n");
    expect(shown).toContain("  cleanup.policy=compact,delete sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:");
    expect(shown).not.toContain("segment.bytes=");
    expect(await configs("--describe", "--all")).toContain("  segment.bytes=");
    await configs("--alter", "--delete-config", "retention.ms");
    expect(await configs("--describe")).not.toContain("retention.ms=");
  });

  test.each([
    ["both actions", ["--describe", "--alter", "--topic", "x"]],
    ["nobody's configs", ["--describe"]],
    ["nothing to alter", ["--alter", "--topic", "x"]],
    ["an unknown kind", ["--describe", "--entity-type", "cats"]],
    ["one config added and deleted", ["--alter", "--topic", "x", "--add-config", "a=1", "--delete-config", "a"]],
  ])("refuses %s in one line", async (_what, args) => {
    const { code, error } = await millrace(["configs", ...world.at, ...args]);
    expect([code, error.split("\n").length]).toEqual([1, 2]);
  });

  test("values keep their commas in brackets", () => {
    expect([...parsePairs("a=1, b=[2,3],c=")]).toEqual([["a", "1"], ["b", "2,3"], ["c", ""]]);
    expect(() => parsePairs("a")).toThrow("KEY=VALUE");
  });
});

describe("log-dirs and broker-api-versions", () => {
  test("tell sizes as JSON", async () => {
    await topicWith("sized", 5);
    const out = await printed(["log-dirs", ...world.at, "--describe", "--topic-list", "sized", "--json"]);
    const [broker] = JSON.parse(out).brokers;
    expect(broker.logDirs[0].partitions[0]).toMatchObject({ partition: "sized-0", offsetLag: 0, isFuture: false });
    expect(broker.logDirs[0].partitions[0].size).toBeGreaterThan(0);
  });

  test("tell the versions of each API, and what is not served", async () => {
    const out = await printed(["broker-api-versions", ...world.at]);
    expect(out).toMatch(/^127\.0\.0\.1:\d+ \(id: 1 rack: null isFenced: false\) -> \(\n\tProduce\(0\): 0 to 13 /);
    expect(out).toContain("PushTelemetry(72): UNSUPPORTED");
  });
});

describe("words of time", () => {
  test("durations", () => {
    expect(durationMs("P1DT2H3M4.5S")).toBe(((26 * 60 + 3) * 60 + 4.5) * 1000);
    for (const text of ["P", "PT", "1H", "P1M"]) expect(() => durationMs(text)).toThrow("PnDTnHnMnS");
  });

  test("date and time, in UTC unless they say otherwise", () => {
    expect(timeOf("1970-01-01T00:00:01.000")).toBe(1000);
    expect(timeOf("1970-01-01T01:00:00.000+01:00")).toBe(0);
    expect(() => timeOf("yesterday")).toThrow("YYYY-MM-DD");
  });
});

test("a table is as wide as its cells", () => {
  expect(tableText(["A", "BB"], [["long", "x"], ["s", ""]])).toBe("A    BB\nlong x\ns\n");
});

test("configs --describe --all lists the broker properties that only Millrace has", async () => {
  const own = [...knownBrokerConfigs().values()].filter(({ documentation }) => /^Millrace only/.test(documentation));
  const described = await printed(["configs", ...world.at, "--describe", "--all", "--broker", "1"]);
  expect(own.length).toBeGreaterThan(10);
  expect(own.map(({ name }) => name).filter((name) => !described.includes(` ${name}=`))).toEqual([]);
});
