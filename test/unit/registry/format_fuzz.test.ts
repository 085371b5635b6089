/** Damages schemas and messages at random. MILLRACE_ROUNDS and MILLRACE_SEED give a longer or another run. */
import { expect, test } from "bun:test";
import { parseSchema } from "../../../engine/registry/formats/parse.ts";
import { DataError, type Schema, SchemaError, type SchemaType } from "../../../engine/registry/formats/schema.ts";
import { SeededRandom } from "../../support/programs/seeded_random.ts";
import { mutatedBytes, mutatedText } from "../../support/registry/mutations.ts";
import { randomAvro } from "../../support/registry/random_avro.ts";
import { PROTO2_SAMPLE, PROTO3_SAMPLE, protobuf, sourceOf } from "../../support/registry/schemas.ts";

const ROUNDS = Number(process.env["MILLRACE_ROUNDS"] ?? 1_000);
const SEED = Number(process.env["MILLRACE_SEED"] ?? 1);
const TIMEOUT_MS = 60 * ROUNDS;
const JSON_TOKENS = [
  ..."null true false [] {} 0 -1 1.5 1e400 1e-400 9223372036854775808".split(" "),
  ...["", "#", "__proto__", "constructor", "a.b", ".a", "(", "\ud800", "NaN", "$ref", "not", "allOf"].map((each) =>
    JSON.stringify(each),
  ),
];
const PROTO_TOKENS = `0 -1 536870912 0x 1e9 inf max map group stream option optional repeated required reserved oneof
  extend message enum string bool __proto__ constructor _ A.B .Order "" "\\x" "\\U00110000" { } < [ ; /* //`.split(
  /\s+/,
);
const JSON_SAMPLE = JSON.stringify({
  $schema: "https://json-schema.org/draft/2020-12/schema",
  $id: "https://example.invalid/order",
  $defs: { id: { $anchor: "id", type: ["integer", "string"], minimum: 0, multipleOf: 2, pattern: "^a+$" } },
  properties: {
    id: { $ref: "#id" },
    parent: { anyOf: [{ type: "null" }, { $ref: "#" }], default: null },
    lines: { prefixItems: [{ $ref: "#/$defs/id" }], items: { enum: [1, "a", {}] }, uniqueItems: true, maxItems: 3 },
  },
  patternProperties: { "^x": { not: { const: 1 } } },
  dependentRequired: { lines: ["id"] },
  if: { required: ["parent"] },
  then: { minProperties: 2 },
  unevaluatedProperties: false,
});
const JSON_VALUE = '{"id":4,"parent":{"id":"aa"},"lines":[2,"a",{}],"x1":2}';
const ORDER_VALUE = `{"lines":{"a":{"count":"-5","parent":{"state":"DONE"}}},"rank":1,"at":"2024-01-01T00:00:00Z","codes":[1],
  "extra":{"@type":"type.googleapis.com/shop.v1.Order.Line","count":1},"free":{"k":[1,null]},"weights":[0.5],"blob":"AQ=="}`;

/** Undefined if the action throws the error that it may throw. */
function tolerating<Result>(
  errorClass: typeof SchemaError | typeof DataError,
  action: () => Result,
): Result | undefined {
  try {
    return action();
  } catch (error) {
    if (error instanceof errorClass) return undefined;
    throw error;
  }
}

/** Each round returns whether its input was accepted, so that a fuzzer that never gets past the parser fails. */
function fuzz(name: string, round: (random: SeededRandom, note: (input: string) => string) => boolean): void {
  test(
    name,
    () => {
      const random = new SeededRandom(SEED);
      let accepted = 0;
      let input = "";
      try {
        for (let count = 0; count < ROUNDS; count++) accepted += Number(round(random, (text) => (input = text)));
      } catch (error) {
        console.error(`the input was: ${input}`);
        throw error;
      }
      expect(accepted).toBeGreaterThan(ROUNDS / 50);
    },
    TIMEOUT_MS,
  );
}

function checkSchema(type: SchemaType, text: string, original: string, value: string): boolean {
  const parse = (each: string): Schema => parseSchema(sourceOf(type, each));
  const schema = tolerating(SchemaError, () => parse(text));
  if (schema === undefined) return false;
  const again = parse(schema.text);
  expect(again.text).toBe(schema.text);
  expect(again.normalizedText()).toBe(schema.normalizedText());
  expect(parse(schema.normalizedText()).normalizedText()).toBe(schema.normalizedText());
  // An Avro field whose alias is the name of another field is ambiguous even against its own schema.
  const problems = tolerating(SchemaError, () => schema.problemsReading(again)) ?? [];
  if (!problems.some((problem) => problem.includes("aliases match two"))) expect(problems).toEqual([]);
  expect(parse(schema.serializedText()).recordNames().toSorted()).toEqual(schema.recordNames().toSorted());
  tolerating(SchemaError, () => schema.problemsReading(parse(original)));
  checkData(
    schema,
    tolerating(DataError, () => schema.encode(value)),
  );
  return true;
}

function checkData(schema: Schema, bytes: Uint8Array | undefined): boolean {
  const json = bytes && tolerating(DataError, () => schema.decode(bytes));
  if (json === undefined) return false;
  expect(JSON.parse(schema.decode(schema.encode(json)))).toEqual(JSON.parse(json));
  return true;
}

const anyAvro = (random: SeededRandom): string => randomAvro(random.between(0, 2 ** 31), random, 0);
const anyProto = (random: SeededRandom): string => (random.chance(0.5) ? PROTO3_SAMPLE : PROTO2_SAMPLE);

fuzz("damaged Avro schemas", (random, note) => {
  const text = anyAvro(random);
  return checkSchema("AVRO", note(mutatedText(text, random, JSON_TOKENS)), text, "{}");
});

fuzz("random Avro messages, and their damaged JSON", (random, note) => {
  const schema = parseSchema(sourceOf("AVRO", anyAvro(random)));
  const random8 = Array.from({ length: 24 }, () =>
    random.chance(0.8) ? 2 * random.between(0, 2) : random.between(0, 255),
  );
  note(`${schema.text} ${random8.join()}`);
  const prefixes = random8.map((_, length) => Uint8Array.from(random8.slice(0, length)));
  const bytes = prefixes.find((prefix) => checkData(schema, prefix));
  if (bytes === undefined) return false;
  const json = mutatedText(schema.decode(bytes), random, JSON_TOKENS);
  note(`${schema.text} ${json}`);
  const encoded = tolerating(DataError, () => schema.encode(json));
  if (encoded !== undefined) expect(checkData(schema, encoded)).toBe(true);
  return true;
});

fuzz("damaged .proto texts", (random, note) => {
  const text = anyProto(random);
  return checkSchema("PROTOBUF", note(mutatedText(text, random, PROTO_TOKENS)), text, "{}");
});

fuzz("damaged descriptors", (random, note) => {
  const text = anyProto(random);
  const bytes = mutatedBytes(Buffer.from(protobuf(text).serializedText(), "base64"), random);
  return checkSchema("PROTOBUF", note(Buffer.from(bytes).toString("base64")), text, "{}");
});

const order = protobuf(PROTO3_SAMPLE);

fuzz("damaged Protobuf messages, and their damaged JSON", (random, note) => {
  const json = note(mutatedText(ORDER_VALUE, random, JSON_TOKENS));
  checkData(
    order,
    tolerating(DataError, () => order.encode(json)),
  );
  const bytes = Uint8Array.of(0, ...mutatedBytes(order.encode(ORDER_VALUE).subarray(1), random));
  note(bytes.join());
  return checkData(order, bytes);
});

fuzz("damaged JSON Schemas and values", (random, note) => {
  const [text, value] = [JSON_SAMPLE, JSON_VALUE].map((each) => mutatedText(each, random, JSON_TOKENS)) as [
    string,
    string,
  ];
  note(`${text} ${value}`);
  return checkSchema("JSON", text, JSON_SAMPLE, value);
});
