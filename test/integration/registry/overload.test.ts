/** The registry's limits on waiting requests and on the time for one request. */
import { afterEach, beforeEach, expect, mock, spyOn, test } from "bun:test";
import { testBroker } from "../../../engine/embed/testing/index.ts";
import type { TestBroker } from "../../../engine/embed/testing/index.ts";
import { Pacer } from "../../../engine/registry/pacer.ts";
import { Registry } from "../../../engine/registry/registry.ts";
import { until } from "../../support/programs/until.ts";
import { Rest } from "../../support/registry/rest.ts";

let broker: TestBroker;
let rest: Rest;

beforeEach(async () => {
  broker = await testBroker({ registry: true });
  rest = new Rest(broker.registryUrl!);
  await rest.register("first", '"int"');
});

afterEach(async () => {
  mock.restore();
  await broker.close();
});

test("requests that their clients have abandoned count toward the 64 MiB until they end", async () => {
  const leader = Promise.withResolvers<{ status: number; body: string }>();
  const waiting = spyOn(Registry.prototype, "respond").mockReturnValue(leader.promise);
  const body = { schema: '"long"'.padEnd(4 * 1024 * 1024 - 100) };
  for (let count = 1; count <= 15; count++) {
    const client = new AbortController();
    const reply = new Rest(rest.url, { signal: client.signal }).code("POST", "/subjects/s/versions", body);
    await until("the request to wait", () => waiting.mock.calls.length === count);
    client.abort();
    await reply.catch(() => {});
  }
  waiting.mockResolvedValue({ status: 200, body: "{}" });
  expect(await rest.code("POST", "/subjects/s/versions", body)).toBe(429);
  leader.resolve({ status: 200, body: "{}" });
  expect(await rest.code("POST", "/subjects/s/versions", body)).toBe(200);
});

test("a registration that has waited for 10 s fails, stores nothing and uses no id", async () => {
  const turn = Promise.withResolvers<void>();
  const paced = spyOn(Pacer.prototype, "run").mockImplementation((step) => turn.promise.then(step));
  const reply = rest.call("POST", "/subjects/late/versions", { schema: '"long"' });
  await until("the request to wait", () => paced.mock.calls.length > 0);
  await broker.clock.advance(10_000);
  turn.resolve();
  expect(await reply).toMatchObject({ status: 500, body: { error_code: 50002 } });
  expect(await rest.get("/subjects")).toEqual(["first"]);
  expect(await rest.register("next", '"string"')).toBe(2);
});

test("a long list of subjects is made in several steps", async () => {
  const names = Array.from({ length: 260 }, (_, id) => `s${id}`);
  await Promise.all(names.map((name) => rest.register(name, '"int"')));
  const paced = spyOn(Pacer.prototype, "run");
  expect(await rest.get("/subjects")).toEqual(["first", ...names].sort());
  expect(paced.mock.calls.length).toBeGreaterThan(2);
});
