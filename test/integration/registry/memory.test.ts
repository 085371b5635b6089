import { expect, test } from "bun:test";
import { testBroker } from "../../../engine/embed/testing/index.ts";
import { Rest } from "../../support/registry/rest.ts";

test("new schemas and settings are refused at the limit, until a subject is deleted permanently", async () => {
  const properties = { "state.memory.bytes": 1 << 20, "offsets.topic.num.partitions": 1 };
  await using broker = await testBroker({ registry: true, properties });
  const rest = new Rest(broker.registryUrl!);
  const schemaOf = (name: string) => JSON.stringify({ type: "fixed", name, size: 1, doc: "x".repeat(30_000) });
  const register = (name: string) => rest.call("POST", `/subjects/${name}/versions`, { schema: schemaOf(name) });
  for (const name of ["a", "b", "c", "d"]) expect((await register(name)).status).toBe(200);
  const refusal = { error_code: 42205, message: expect.stringContaining("raise state.memory.bytes") };
  expect((await register("e")).body).toMatchObject(refusal);
  const codes: number[] = [];
  for (let at = 0; at < 9; at++)
    codes.push(await rest.code("PUT", `/mode/${`s${at}`.padEnd(900, "s")}`, { mode: "IMPORT" }));
  expect(codes.at(-1)).toBe(42205);
  expect((await register("a")).status).toBe(200);
  for (const query of ["", "?permanent=true"]) expect(await rest.code("DELETE", `/subjects/b${query}`)).toBe(200);
  expect((await register("e")).status).toBe(200);
});
