import { expect, test } from "bun:test";
import { APIS } from "../../engine/core/wire/apis.ts";
import { whyNoKafka } from "../support/kafka/kafka.ts";
import { whyNoPrograms } from "../support/programs/obtained.ts";
import { ALL_MESSAGES } from "../support/wire/messages.ts";
import { differences, readSchemas, type SchemaFile } from "./schema_files.ts";

// Goal: the declarations are Kafka's messages: names, order, types, versions, nulls, tags, defaults.
const WHY_NOT = whyNoKafka() ?? whyNoPrograms(["jar"]);
if (WHY_NOT !== null) console.error(`skipped: the comparison with Kafka's schemas: ${WHY_NOT}`);
const testWithSchemas = test.skipIf(WHY_NOT !== null);
const schemas = WHY_NOT === null ? await readSchemas() : new Map<string, SchemaFile>();

testWithSchemas("every declaration agrees with Kafka's schema", () => {
  const found: string[] = [];
  for (const message of ALL_MESSAGES) {
    const schema = schemas.get(message.name);
    if (schema === undefined) found.push(`${message.name} has no schema`);
    else found.push(...differences(message, schema));
  }
  expect(found).toEqual([]);
});

testWithSchemas("every schema of Kafka has a declaration", () => {
  const declared = new Set(ALL_MESSAGES.map((message) => message.name));
  expect([...schemas.keys()].filter((name) => !declared.has(name))).toEqual([]);
  expect(declared.size).toBe(ALL_MESSAGES.length);
});

test("the table of APIs is in order and tells what clients need to hear", () => {
  const keys = APIS.map((api) => api.key);
  expect(keys).toEqual([...keys].sort((first, second) => first - second));
  expect(keys.length).toBe(91);
  const advertised = new Map(APIS.map((api) => [api.name, api.advertisedVersions]));
  expect(advertised.get("Produce")).toEqual({ first: 0, last: 13 });
  expect(advertised.get("InitProducerId")).toEqual({ first: 0, last: 5 });
  expect(advertised.get("Fetch")).toEqual({ first: 4, last: 18 });
});

test("a row of the table says what its declarations say", () => {
  for (const api of APIS) {
    const { request, response } = api;
    expect([request.name, response.name]).toEqual([`${api.name}Request`, `${api.name}Response`]);
    expect([request.type, response.type]).toEqual(["request", "response"]);
    expect([request.apiKey, response.apiKey]).toEqual([api.key, api.key]);
    for (const message of [request, response]) {
      expect({ name: message.name, versions: message.versions, flexible: message.flexible })
        .toEqual({ name: message.name, versions: api.versions, flexible: api.flexible });
    }
    expect({ name: api.name, listeners: [...request.listeners].sort() })
      .toEqual({ name: api.name, listeners: [...api.listeners].sort() });
    const unadvertised = api.versions.last - api.advertisedVersions.last;
    expect({ name: api.name, unadvertised })
      .toEqual({ name: api.name, unadvertised: request.latestVersionUnstable ? 1 : 0 });
  }
});
