/**
 * Every API that is served, in every version that is advertised, against a real broker: the answer
 * decodes by its declaration to the last byte and says what it should. A field that a version lacks
 * would end the connection here instead of at a client's.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { SERVED_APIS } from "../../../../engine/server/kafka/apis.ts";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { ask, servedVersions, startVersionWorld } from "../../../support/broker/version_cases.ts";
import type { VersionWorld } from "../../../support/broker/version_cases.ts";

let world: VersionWorld;
let client: Client;

beforeAll(async () => {
  world = await startVersionWorld();
  client = await world.running.connect();
});

afterAll(async () => {
  client.close();
  await world.running.stop();
});

test("there is a case for every API that is served", () => {
  expect(Object.keys(world.cases).sort()).toEqual(SERVED_APIS.map(({ api }) => api.name).sort());
});

describe("every version", () => {
  for (const [name, version, api] of servedVersions()) {
    test(`${name} ${version}`, async () => {
      const one = world.cases[name]!;
      one.check(await ask(client, api, version, one.request(version)), version);
    });
  }
});
