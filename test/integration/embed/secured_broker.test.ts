import { test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startBroker } from "../../../engine/embed/entry.ts";
import { SECURED } from "../../support/broker/secured.ts";
import { WITH_TOKENS, overTls, tellTokenScenario } from "../../support/broker/token_scenario.ts";

test("startBroker takes the properties of TLS, logins and ACLs", async () => {
  const dir = mkdtempSync(join(tmpdir(), "millrace-secured-"));
  const broker = await startBroker({ dir, properties: { ...SECURED, ...WITH_TOKENS, "flush.mode": "os" } });
  await tellTokenScenario(overTls(broker.addresses.find(({ listener }) => listener === "BOTH")!.port));
  await broker.close();
  rmSync(dir, { recursive: true });
}, 120_000);
