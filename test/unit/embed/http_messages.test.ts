import { expect, test } from "bun:test";
import { dataLinesOf, messagesOf } from "../../../engine/embed/http/messages.ts";

const split = (json: string): string[] =>
  messagesOf(Buffer.from(json), "application/json", "k").map((each) => Buffer.from(each).toString());

test.each([
  [' {"id": 9007199254740993}\n', ['{"id": 9007199254740993}']],
  ["[ ]", []],
  ['[1.0, "a,]\\"\\\\" ,[[2],3],{"b":["}"]},null]', ["1.0", '"a,]\\"\\\\"', "[[2],3]", '{"b":["}"]}', "null"]],
  ['["정산",[]]', ['"정산"', "[]"]],
])("the messages of %j keep their bytes", (json, messages) => {
  expect(split(json)).toEqual(messages);
});

test.each(["[1,]", "1 2", " ", "\ufeff1"])("%j is not JSON", (json) => {
  expect(() => split(json)).toThrow("not JSON");
});

test("an array has a limited number of messages", () => {
  expect(() => split(JSON.stringify(Array(2 ** 20 + 1).fill(0)))).toThrow("several requests");
});

test("text cannot end an event, and keeps its leading spaces", () => {
  expect(dataLinesOf(Buffer.from(" a\r\n\rid:1"), "text/plain")).toBe("data:  a\ndata:\ndata:id:1\n");
});
