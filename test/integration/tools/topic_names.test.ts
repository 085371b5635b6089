/** A dot in a topic's name stands for itself. */
import { expect, test } from "bun:test";
import { getOffsetsCommand } from "../../../engine/tools/admin/records/get_offsets.ts";
import { topicsCommand } from "../../../engine/tools/admin/topics/topics.ts";
import { parseCommand } from "../../../engine/tools/shell/command.ts";
import type { Command } from "../../../engine/tools/shell/command.ts";
import { SILENT, newPaths, refusal, startNode } from "../../support/backup/world.ts";
import type { Node } from "../../support/backup/world.ts";

const path = newPaths();

async function run(node: Node, command: Command, line: string): Promise<string> {
  let text = "";
  const out = (more: string | Uint8Array): void => void (text += String(more));
  const { flags, positionals } = parseCommand(command, ["--bootstrap-server", node.brokers[0]!, ...line.split(" ")]);
  expect(await command.run(flags, positionals, { ...SILENT, out })).toBe(0);
  return text;
}

function namesOn(node: Node): string[] {
  return [...node.store.image.topics()].map(({ name }) => name).sort();
}

test("--delete takes a name literally, also when no topic has it", async () => {
  await using node = await startNode(path(), { "orders.v1": 1, "orders-v1": 1 });
  await run(node, topicsCommand, "--delete --topic orders.v1");
  expect(namesOn(node)).toEqual(["orders-v1"]);
  expect(await refusal(run(node, topicsCommand, "--delete --topic orders.v1"))).toContain("no topic matches");
  expect(await refusal(run(node, topicsCommand, "--delete --topic ........."))).toContain("no topic matches");
  expect(namesOn(node)).toEqual(["orders-v1"]);
});

test("--delete takes a list of names literally, and other text as a pattern", async () => {
  await using node = await startNode(path(), { "a.1": 1, "a-1": 1, "b.1": 1, "b-1": 1 });
  await run(node, topicsCommand, "--delete --topic a.1|b.1");
  expect(namesOn(node)).toEqual(["a-1", "b-1"]);
  await run(node, topicsCommand, "--delete --topic a.*");
  expect(namesOn(node)).toEqual(["b-1"]);
});

test("--alter changes only the named topic", async () => {
  await using node = await startNode(path(), { "orders.v1": 1, "orders-v1": 1 });
  await run(node, topicsCommand, "--alter --topic orders.v1 --partitions 2");
  expect(["orders.v1", "orders-v1"].map((name) => node.store.image.topic(name)!.partitions.length)).toEqual([2, 1]);
  const factor = "--alter --topic orders.v. --replication-factor 1";
  expect(await refusal(run(node, topicsCommand, factor))).toContain("no topic matches");
});

test("commands that only read select the same topics", async () => {
  await using node = await startNode(path(), { "orders.v1": 1, "orders-v1": 1 });
  expect(await run(node, topicsCommand, "--list --topic orders.v1")).toBe("orders.v1\n");
  expect(await run(node, getOffsetsCommand, "--topic orders.v1")).toBe("orders.v1:0:0\n");
});
