import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openLog, startBroker } from "../../../engine/embed/index.ts";
import { highestId, records, view } from "../../support/golden/karapace-6.2.0.json";
import { viewOf } from "../../support/registry/exchange.ts";
import { Rest } from "../../support/registry/rest.ts";

test("a topic that Karapace wrote gives the responses that Karapace gave", async () => {
  const dir = mkdtempSync(join(tmpdir(), "millrace-registry-"));
  using _removed = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
  await using log = await openLog({ dir, topic: "_schemas", config: { "cleanup.policy": "compact" } });
  await log.append(records);
  await using broker = await startBroker({ dir, port: 0, registryPort: 0 });
  const rest = new Rest(broker.registryUrl!);
  expect(await viewOf(rest, "theirs")).toEqual(view);
  expect(await rest.register("next", '"long"')).toBeGreaterThan(highestId);
});
