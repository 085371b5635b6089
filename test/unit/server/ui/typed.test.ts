/** How the web UI parses headers that a user enters, and how it formats times. */
import { expect, test } from "bun:test";
import { parseDateTime } from "../../../../engine/core/model/time_text.ts";
import { moment } from "../../../../engine/tools/ui/browser/format.ts";
import { parseHeaders } from "../../../../engine/tools/ui/browser/headers_text.ts";

test.each([
  [
    "a=b\n\n c : d ",
    [
      ["a", "b"],
      ["c", "d"],
    ],
  ],
  [
    "url=http://x?y=1\nsum: a=b\nflag",
    [
      ["url", "http://x?y=1"],
      ["sum", "a=b"],
      ["flag", ""],
    ],
  ],
  [
    '{\n "a:b": " c ", "id": 9007199254740993, "ok": true, "no": null, "id": "2" }',
    [
      ["a:b", " c "],
      ["id", "9007199254740993"],
      ["ok", "true"],
      ["no", null],
      ["id", "2"],
    ],
  ],
  [
    '[["x","1"],["x",null]]',
    [
      ["x", "1"],
      ["x", null],
    ],
  ],
  [
    '"a": "b",\n"c": "{",',
    [
      ["a", "b"],
      ["c", "{"],
    ],
  ],
  ["{ }", []],
  ["", []],
])("headers %j", (typed, pairs) => {
  expect(parseHeaders(typed).map(({ key, value }) => [key, value])).toEqual(pairs);
});

test.each([
  ["{a: b}", "not valid JSON"],
  ['{"a": {"b": 1}}', "nothing nested"],
  ['["a", "b"]', "nothing nested"],
  ["=b", "has no name"],
])("headers %j are refused", (typed, reason) => {
  expect(() => parseHeaders(typed)).toThrow(reason);
});

test("a binary header is written as in `consume --json`", () => {
  expect(parseHeaders('[["a", {"base64": "/w=="}], ["b", "c"]]')).toEqual([
    { key: "a", value: "/w==", isBase64: true },
    { key: "b", value: "c" },
  ]);
  expect(parseHeaders('{"base64": "/w=="}')).toEqual([{ key: "base64", value: "/w==" }]);
});

test("the command line reads a time of the web UI as the same instant", () => {
  expect(moment(1_700_000_000_123)).toMatch(/\.123 (UTC|[+-]\d\d:\d\d)$/);
  expect(parseDateTime(moment(1_700_000_000_123))).toBe(1_700_000_000_123);
});
