/** `millrace produce` and `consume` survive the failover of a partition's leader. */
import { afterAll, expect, test } from "bun:test";
import { Program } from "../../support/programs/process.ts";
import { Nodes } from "../../support/node/nodes.ts";
import { MAIN, printed } from "../../support/cli/harness.ts";

const nodes = new Nodes(["broker,controller", "broker,controller", "broker,controller"], {
  "default.replication.factor": "3",
  "min.insync.replicas": "2",
  "offsets.topic.replication.factor": "3",
});
afterAll(async () => {
  await Program.killAll();
  await nodes.remove();
});

test("records go in and out while each of three nodes is killed in turn", async () => {
  await nodes.startAll();
  const at = ["--bootstrap-server", nodes.all.map(({ port }) => `127.0.0.1:${port}`).join(",")];
  const topic = [...at, "--topic", "t"];
  await printed(["topics", "--create", ...topic, "--partitions", "3"]);
  const start = (...args: string[]) => Program.start([process.execPath, MAIN, ...args, ...topic], { stdin: "pipe" });
  const producer = start("produce");
  const reader = start("consume", "--from-beginning");
  const member = start("consume", "--from-beginning", "--group", "g");
  const wanted: string[] = [];
  const write = (mark: string): void => {
    // Sixty lines reach every partition.
    for (let line = 0; line < 60; line++) {
      wanted.push(`${mark}-${line}`);
      producer.write(`${mark}-${line}\n`);
    }
  };
  const allHave = async (mark: string): Promise<void> => {
    for (const each of [reader, member]) await each.waitFor(new RegExp(`^${mark}-59$`, "m"), 60_000);
  };
  write("before");
  await allHave("before");
  for (const node of nodes.all) {
    await node.kill();
    write(`without-${node.id}`);
    await allHave(`without-${node.id}`);
    // This consumer starts immediately, while the cluster may still consider the dead node alive.
    expect((await printed(["consume", "--from-beginning", "--exit-at-end", ...topic])).split("\n")).toHaveLength(
      wanted.length + 1,
    );
    await node.start();
  }
  producer.signal("SIGINT");
  expect(await producer.exited).toBe(0);
  const found = (await printed(["consume", "--from-beginning", "--exit-at-end", ...topic])).trimEnd().split("\n");
  expect(found.sort()).toEqual(wanted.sort());
}, 300_000);
