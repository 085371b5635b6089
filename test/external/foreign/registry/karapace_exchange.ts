/**
 * Karapace and Millrace take turns on one `_schemas`. It is run by hand, as test/README.md describes. With `--record`
 * it stores what Karapace wrote, which test/integration/registry/karapace.test.ts replays.
 */
import { deepStrictEqual, ok, rejects } from "node:assert";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openLog, startBroker } from "../../../../engine/embed/index.ts";
import { printed } from "../../../support/cli/harness.ts";
import { freePort } from "../../../support/programs/process.ts";
import { viewOf, writeHistory } from "../../../support/registry/exchange.ts";
import { startKarapace } from "../../../support/registry/karapace.ts";
import { Rest } from "../../../support/registry/rest.ts";

const GOLDEN = join(import.meta.dir, "../../../support/golden/karapace-6.2.0.json");
const dir = mkdtempSync(join(tmpdir(), "millrace-karapace-"));
const port = freePort();
const address = `127.0.0.1:${port}`;
const options = { dir, port, properties: { "group.initial.rebalance.delay.ms": 0 } };

async function record(view: object, highestId: number): Promise<void> {
  await using log = await openLog({ dir, topic: "_schemas" });
  const text = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString();
  const records = await Array.fromAsync(log.read({ from: 0 }), ({ key, value }) => ({
    key: text(key),
    value: text(value),
  }));
  writeFileSync(GOLDEN, `${JSON.stringify({ records, view, highestId }, null, 1)}\n`);
}

try {
  await using _plain = await startBroker(options);
  await using first = startKarapace(address);
  await first.untilPrimary();
  const theirHighest = await writeHistory(first.rest, "theirs");
  const theirs = await viewOf(first.rest, "theirs");
  if (process.argv.includes("--record")) await record(theirs, theirHighest);

  await using broker = await startBroker({ ...options, port: 0, registryPort: 0 });
  const rest = new Rest(broker.registryUrl!);
  deepStrictEqual(await viewOf(rest, "theirs"), theirs);
  console.log("Millrace reads Karapace's topic");
  await rejects(first.rest.register("late", '"int"'));
  console.log("Karapace can no longer write to it");
  const ourHighest = await writeHistory(rest, "ours");
  const ours = await viewOf(rest, "ours");

  await printed([
    "configs",
    "--bootstrap-server",
    address,
    "--alter",
    "--topic",
    "_schemas",
    "--delete-config",
    "schema.registry.managed",
  ]);
  await using second = startKarapace(address);
  await second.untilPrimary();
  deepStrictEqual([await viewOf(second.rest, "theirs"), await viewOf(second.rest, "ours")], [theirs, ours]);
  ok((await second.rest.register("next", '"long"')) > ourHighest && ourHighest > theirHighest);
  console.log("Karapace reads Millrace's topic, and continues after its ids");
} finally {
  rmSync(dir, { recursive: true, force: true });
}
