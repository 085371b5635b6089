/** `millrace erase`, and what our own readers show before the purge. */
import { expect, test } from "bun:test";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { openDatabase } from "../../../engine/embed/index.ts";
import { cliWorld, millrace, printed } from "../../support/cli/harness.ts";
import { recordsOf, valuesOf } from "../../support/connection/erasure_contract.ts";
import { filesWith } from "../../support/connection/holders.ts";

const world = cliWorld({ "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1" });

test("consume shows nothing that awaits its purge, and a purge says what is left until it is gone", async () => {
  const at = [...world.at, "--topic", "t"];
  const lines = [
    { key: "secret", value: "1" },
    { key: { base64: "/wA=" }, value: "2" },
    { key: "b", value: "3" },
  ];
  await printed(["topics", ...at, "--create"]);
  await printed(["produce", ...at, "--from-json"], lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
  const summary = await printed(["erase", ...at, "--key", "secret", "--key", "Typo", "--no-purge", "--json"]);
  const unpurged = { purged: false, left: [], rewrittenBytes: 0 };
  expect(JSON.parse(summary)).toEqual({ topic: "t", erased: true, notFound: ["Typo"], ...unpurged });
  const prefixes = await printed(["erase", ...at, "--prefix", "/w==", "--prefix", "/g==", "--base64", "--no-purge"]);
  expect(prefixes).toStartWith('Erased "/w==" from t.\nNo record of t matches "/g==".\n');
  const consume = ["consume", ...at, "--from-beginning", "--exit-at-end"];
  expect(await Promise.all([printed(consume), printed([...consume, "--group", "g"])])).toEqual(["3\n", "3\n"]);
  expect(filesWith(world.dataDir, "secret")).not.toEqual([]);

  const stray = join(world.dataDir, `t-0.${"a".repeat(32)}-stray`);
  mkdirSync(stray);
  const { code, out } = await millrace(["erase", ...at, "--purge-only"]);
  expect([code, out]).toEqual([1, expect.stringContaining(stray)]);
  rmSync(stray, { recursive: true });
  expect(await printed([.../`millrace (.*?)`/.exec(out)![1]!.split(" "), ...at])).toStartWith("Purged");
  expect(filesWith(world.dataDir, "secret")).toEqual([]);
});

test("in a data directory, it erases below an offset and purges", async () => {
  const dir = join(world.root, "database");
  {
    await using db = await openDatabase(dir);
    await (await db.topic<unknown>("t")).append(recordsOf("a=old", "a=new"));
  }
  await printed(["erase", "-b", dir, "--topic", "t", "--key", "a", "--before", "1"]);
  expect(filesWith(dir, "a=old")).toEqual([]);
  await using db = await openDatabase(dir);
  expect(await valuesOf(await db.topic<unknown>("t"))).toEqual(["a=new"]);
});

test.concurrent.each([
  ["t", "give either --key or --prefix"],
  ["t --prefix=", "an empty --prefix"],
  ["t --key ? --base64", "not valid base64"],
  ["t --key a --purge-only", "leave out --key"],
  ["missing --key a", "missing"],
  ["__consumer_offsets --key a", "internal topic"],
])("--topic %s is refused", async (args, text) => {
  const { code, error } = await millrace(["erase", ...world.at, "--topic", ...args.split(" ")]);
  expect([code === 0, error]).toEqual([false, expect.stringContaining(text)]);
});
