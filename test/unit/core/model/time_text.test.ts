/** Human-readable times and sizes are either parsed correctly or rejected, never misread. */
import { describe, expect, test } from "bun:test";
import { parseConfigValue } from "../../../../engine/core/config/config_definition.ts";
import { durationText, parseDateTime, parseDuration, parseTimestamp } from "../../../../engine/core/model/time_text.ts";
import { parseZone } from "../../../../engine/core/model/time_zone_text.ts";
import { TOPIC_CONFIGS } from "../../../../engine/core/config/topic_config.ts";
import { plainNumber, typedMs } from "../../../../engine/core/config/typed_quantity.ts";

describe("a date and time", () => {
  test.each([
    ["2026-03-01T10:20:30.456", Date.UTC(2026, 2, 1, 10, 20, 30, 456)],
    ["2026-03-01T10:20:30.4567891Z", Date.UTC(2026, 2, 1, 10, 20, 30, 456)],
    ["2026-03-01T10:20:30", Date.UTC(2026, 2, 1, 10, 20, 30)],
    ["2026-03-01T10:20", Date.UTC(2026, 2, 1, 10, 20)],
    ["2028-02-29T00:00:00.000+02:00", Date.UTC(2028, 1, 28, 22)],
    ["2026-03-01T00:00:00.000-0530", Date.UTC(2026, 2, 1, 5, 30)],
    ["2026-03-01T00:00:00.000+08", Date.UTC(2026, 1, 28, 16)],
    ["1969-12-31T23:59:59.999Z", -1],
    ["2026-03-01", Date.UTC(2026, 2, 1)],
    ["2026-03-01 10:20:30.456", Date.UTC(2026, 2, 1, 10, 20, 30, 456)],
    ["2026-03-01 19:20:30.456 +09:00", Date.UTC(2026, 2, 1, 10, 20, 30, 456)],
    ["2026-03-01 10:20:30.456 UTC", Date.UTC(2026, 2, 1, 10, 20, 30, 456)],
    ["2026-03-01T10:20:30,456789123+00:00", Date.UTC(2026, 2, 1, 10, 20, 30, 456)],
    ["Sun Mar  1 10:20:30 UTC 2026\n", Date.UTC(2026, 2, 1, 10, 20, 30)],
    ["Sun Mar  1 12:20:30 AM CET 2026", Date.UTC(2026, 1, 28, 23, 20, 30)],
    ["Sun Mar  1 10:20:30 -03 2026", Date.UTC(2026, 2, 1, 13, 20, 30)],
    ["Sun  1 Mar 10:20:30 GMT 2026", Date.UTC(2026, 2, 1, 10, 20, 30)],
    ["Sun 01 Mar 2026 01:20:30 PM EST", Date.UTC(2026, 2, 1, 18, 20, 30)],
    ["Sun, 01 Mar 2026 10:20:30 +0545", Date.UTC(2026, 2, 1, 4, 35, 30)],
  ])("is read: %s", (text, expected) => {
    expect(parseDateTime(text)).toBe(expected);
  });

  test.each([
    "2026-02-30T00:00:00.000",
    "2026-11-31T00:00:00.000Z",
    "2026-02-29T00:00:00.000",
    "2026-00-10T00:00:00.000",
    "2026-13-01T00:00:00.000",
    "2026-01-01T24:00:00.000",
    "2026-01-01T10:60:00.000",
    "2026-01-01T10:00:60.000",
    "2026-01-01T00:00:00.000+24:00",
    "01.02.2026T00:00",
    "yesterday",
    "",
    "01/02/2026 10:00",
    "Mon Feb 30 10:00:00 UTC 2026",
    "Sun Mar 1 13:00:00 PM UTC 2026",
    "2026-03-01 10:00 XYZ",
  ])("is none: %s", (text) => {
    expect(parseDateTime(text)).toBeNull();
  });

  test("or milliseconds date a record, from 1970 on", () => {
    expect(["1700000000000", "0", "1970-01-01T00:00:01Z"].map(parseTimestamp)).toEqual([1700000000000, 0, 1000]);
    expect(["", "-1", "1.5", "1969-12-31T23:59:59.999Z", "2026-02-30T00:00Z"].map(parseTimestamp)).toEqual([
      null,
      null,
      null,
      null,
      null,
    ]);
  });

  test("ten digits are Unix seconds, unless a unit says otherwise", () => {
    expect(
      ["1700000000", "1700000000.123456789", "5s", "1700000000ms", "999999999", "1e3"].map(parseTimestamp),
    ).toEqual([1700000000000, 1700000000123, 5000, 1700000000, 999999999, 1000]);
  });

  test("an abbreviation of several zones is known only in one of them", () => {
    expect([480, -360, 0].map((local) => parseZone("CST", local))).toEqual([480, -360, null]);
  });

  test.each([
    ["Asia/Manila", "PST", 480, 480],
    ["Asia/Singapore", "PST", 480, -480],
    ["America/Havana", "CDT", -240, -240],
    ["America/Havana", "CST", -300, -300],
    ["America/New_York", "CDT", -240, -300],
    ["Europe/Dublin", "IST", 60, 60],
    ["Europe/Berlin", "IST", 60, null],
  ])("a machine in %s reads %s by its zone, not by its offset", (TZ, name, localMinutes, minutes) => {
    const source = JSON.stringify(require.resolve("../../../../engine/core/model/time_zone_text.ts"));
    const script = `String(require(${source}).parseZone("${name}", ${localMinutes}))`;
    expect(Bun.spawnSync([process.execPath, "-p", script], { env: { TZ } }).stdout.toString()).toBe(`${minutes}\n`);
  });
});

describe("a duration", () => {
  test("is of days to seconds, in any case", () => {
    expect(parseDuration("P1DT2H3M4.5S")).toBe(((26 * 60 + 3) * 60 + 4.5) * 1000);
    expect(["P7D", "pt1h", "PT0.0005S", "PT1.001S"].map(parseDuration)).toEqual([604_800_000, 3_600_000, 0, 1001]);
    const others = ["P", "PT", "P1DT", "1H", "P1M", "P1W", "PT1M1H", "7d"];
    expect(others.map(parseDuration)).toEqual(others.map(() => null));
  });

  test("typed with a unit has a text that is read", () => {
    expect(["7d", "90 min", "1.5h", "2w", "10s"].map((text) => durationText(typedMs(text)!))).toEqual([
      "P7D",
      "PT90M",
      "PT90M",
      "P14D",
      "PT10S",
    ]);
    expect(["7", "d", "7 apples", "7constructor"].map(typedMs)).toEqual([null, null, null, null]);
  });
});

describe("a number with a unit", () => {
  test.each([
    ["retention.ms", "7d", 604_800_000],
    ["log.retention.hours", "7 days", 168],
    ["log.retention.minutes", "2h", 120],
    ["quota.window.size.seconds", "1m", 60],
    ["segment.bytes", "1GB", 1_073_741_824],
    ["log.cleaner.io.max.bytes.per.second", "1MiB", 1_048_576],
    ["offsets.load.buffer.size", "5M", 5_242_880],
    ["producer_byte_rate", "1kb", 1024],
    ["timeout-ms", "30s", 30_000],
    ["max-transaction-timeout", "1h", 60],
    ["log.retention.hours", "90m", null],
    ["num.partitions", "1k", null],
    ["retention.ms", "1GB", null],
    ["retention.ms", "x", null],
  ])("of %s, %s, is %p", (name, text, number) => {
    expect(plainNumber(name, text)).toBe(number);
  });

  test("is refused with what to write, where that would be taken", () => {
    const reason = (name: string, text: string) => {
      const parsed = parseConfigValue(TOPIC_CONFIGS.get(name)!, text);
      return parsed.ok ? null : parsed.reason;
    };
    const unlike = "Invalid value 7d for configuration retention.ms: Not a number of type LONG";
    expect(reason("retention.ms", "7d")).toBe(`${unlike}: write retention.ms=604800000`);
    expect(reason("segment.bytes", "2GB")).toEndWith("Not a number of type INT");
    expect(reason("segment.bytes", "1b")).toEndWith("Not a number of type INT");
  });
});
