/** Columns, schema differences and the prediction of lockouts. */
import { expect, test } from "bun:test";
import type { StoredRecord } from "../../../../engine/core/model/records.ts";
import { aclsOf, managesAcls, rowOf } from "../../../../engine/tools/ui/acl_rows.ts";
import type { AclChange } from "../../../../engine/tools/ui/browser/access_api.ts";
import { lineDiff } from "../../../../engine/tools/ui/browser/line_diff.ts";
import { RecordFields, parsePath } from "../../../../engine/tools/ui/field_paths.ts";

function fieldsOf(value: string, headers: Record<string, string> = {}): RecordFields {
  const pairs = Object.entries(headers).map(([key, text]) => ({ key, value: Buffer.from(text) }));
  return new RecordFields({ key: null, value: Buffer.from(value), headers: pairs } as unknown as StoredRecord);
}

function textAt(fields: RecordFields, path: string): string | null {
  const bytes = fields.at(parsePath(path));
  return bytes && Buffer.from(bytes).toString();
}

const ODD =
  ' { "id" : 9007199254740993, "a.b":{"":[1,{"x":"]},\\"\\\\"}, [ ]]},\n"no":null, "__proto__":{}, "0":"zero"}';

test.each([
  ["value.id", "9007199254740993"],
  ['value["a.b"][""][1].x', ']},"\\'],
  ['value["a.b"][""][2]', "[ ]"],
  ['value["a.b"][""][3]', null],
  ["value.no", "null"],
  ["value.__proto__", "{}"],
  ["value.constructor", null],
  ["value.0", "zero"],
  ["value.id.more", null],
  ["key.id", null],
  ["header.a.b[0]", "c"],
  ["event.type", null],
])("the field %s", (path, text) => {
  expect(textAt(fieldsOf(ODD, { "a.b[0]": "c" }), path)).toBe(text);
});

test("every listed path leads to a field", () => {
  const fields = fieldsOf(ODD, { h: "1" });
  expect(fields.paths()).toEqual(["header.h", "value.id", "value.no", "value.0", 'value["a.b"][""]']);
  expect(fields.paths().map((path) => textAt(fields, path))).not.toContain(null);
});

test.each(["", "id", "values", "value.", "value[x]", "value..a", 'value["\\q"]', "header", "event", "event[0]"])(
  "%j is not a path",
  (path) => expect(() => parsePath(path)).toThrow("is not a field"),
);

test("both modes of CloudEvents have the same fields", () => {
  const structured = fieldsOf('{"specversion":"1.0","type":"paid","data":{"n":1}}');
  const binary = fieldsOf('{"n":1}', { ce_specversion: "1.0", ce_type: "paid" });
  for (const fields of [structured, binary]) {
    expect(["event.type", "event.data", "event.data.n"].map((path) => textAt(fields, path))).toEqual([
      "paid",
      '{"n":1}',
      "1",
    ]);
  }
});

test("a difference holds both texts, with the fewest changes", () => {
  const words = Array.from({ length: 64 }, (_, n) => [...n.toString(3)]).concat([[]]);
  for (const before of words) {
    for (const after of words) {
      const without = (kind: string) =>
        lineDiff(before, after)
          .filter((line) => line.kind !== kind)
          .map(({ text }) => text);
      expect([without("added"), without("removed")]).toEqual([before, after]);
    }
  }
  expect(
    lineDiff([..."axbc"], [..."ybcz"])
      .map(({ kind }) => kind[0])
      .join(""),
  ).toBe("rrassa");
  expect(lineDiff(["a"], ["a,", "b"]).map(({ kind }) => kind)).toEqual(["same", "added"]);
});

const ALTER: AclChange = {
  action: "add",
  type: "cluster",
  name: "kafka-cluster",
  pattern: "literal",
  principal: "User:bob",
  host: "*",
  operations: ["alter"],
  permission: "allow",
};

test.each<[Partial<AclChange>[], boolean, boolean]>([
  [[], false, false],
  [[], true, true],
  [[{ type: "topic" }], true, true],
  [[{ principal: "User:eve" }], true, false],
  [[{}], false, true],
  [[{ host: "10.0.0.2" }], false, false],
  [[{ operations: ["describe"] }], false, false],
  [[{}, { principal: "User:*", permission: "deny", operations: ["describe"] }], false, false],
])("with ACLs %j and allow.everyone=%p, bob manages ACLs: %p", (changes, isAllowedWithoutAcl, manages) => {
  const acls = changes.flatMap((change) => aclsOf({ ...ALTER, ...change }));
  expect(managesAcls(acls, { superUsers: new Set(), isAllowedWithoutAcl }, "User:bob", "10.0.0.1")).toBe(manages);
});

test("ACLs of subjects are stored as those of topics, and no filter gets through", () => {
  const [all] = aclsOf({ ...ALTER, type: "subject", name: "*" });
  expect(all).toMatchObject({ resourceType: 2, resourceName: ":subject:", patternType: 4 });
  expect(aclsOf({ ...ALTER, ...rowOf(all), action: "remove" })).toEqual([all]);
  expect(() => aclsOf({ ...ALTER, pattern: "match" })).toThrow("literal, prefixed");
  expect(() => aclsOf({ ...ALTER, operations: ["any"] })).toThrow("give one of");
});
