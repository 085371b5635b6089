/** A release's stored schemas keep their IDs, versions and settings. `golden_embedded.ts` makes them. */
import { describe, expect, test } from "bun:test";
import { startBroker } from "../../../engine/embed/index.ts";
import { avroRecord, callRegistry, readSchemas, SCHEMAS } from "./schema_contents.ts";
import type { SchemaInventory } from "./schema_contents.ts";
import { releasesSince, unpacked } from "./unpacked.ts";

describe.each(releasesSince(3))("the schemas of %s", (release) => {
  const golden = unpacked<SchemaInventory>(release, "schemas");

  test("are served and found by their text, and no ID is reused", async () => {
    await using broker = await startBroker({ dir: golden.dir, port: 0, registryPort: 0 });
    const url = broker.registryUrl!;
    expect(await readSchemas(url)).toMatchObject(golden.found);
    for (const [index, [subject, schema]] of SCHEMAS.slice(0, -2).entries()) {
      expect(await callRegistry(url, "POST", `/subjects/${subject}`, schema)).toMatchObject({ id: index + 1 });
    }
    const added = await callRegistry(url, "POST", "/subjects/new/versions", avroRecord("New"));
    // The permanent deletion of the highest ID reserved the next one.
    expect(added).toMatchObject({ id: SCHEMAS.length + 2 });
  });
});
