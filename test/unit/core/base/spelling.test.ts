import { expect, test } from "bun:test";
import { didYouMean, nearestName } from "../../../../engine/core/base/spelling.ts";

const KNOWN = ["topics", "groups", "acls", "security.protocol", "sasl.mechanism", "log.dirs", "log.dir"];

test.each([
  ["topic", "topics"],
  ["tpoics", "topics"],
  ["SECURITY_PROTOCOL", "security.protocol"],
  ["securty.protocl", "security.protocol"],
  ["log_dir", "log.dir"],
  ["ls", null],
  ["frobnicate", null],
  ["topics".repeat(1000), null],
])("the name nearest to typed text, case %#", (typed, meant) => {
  expect(nearestName(typed, KNOWN)).toBe(meant);
});

test("a message ends with the suggestion, if there is one", () => {
  expect(didYouMean("grups", KNOWN, "--")).toBe("; did you mean --groups?");
  expect(didYouMean("frobnicate", KNOWN)).toBe("");
});
