/** `millrace quorum rescue` lets one controller continue alone after the other two are permanently lost. */
import { afterAll, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import { millrace, printed } from "../../support/cli/harness.ts";

const nodes = new Nodes(["broker,controller", "broker,controller", "broker,controller"], {
  "default.replication.factor": "3",
});
afterAll(() => nodes.remove());

test("what was acknowledged is there, and new topics can be made", async () => {
  await nodes.startAll();
  const left = nodes.node(2);
  const at = ["--bootstrap-server", `127.0.0.1:${left.port}`];
  await printed(["topics", ...at, "--create", "--topic", "t", "--partitions", "3"]);
  await printed(["produce", ...at, "--topic", "t"], "a\nb\nc\n");
  for (const node of nodes.all) await node.kill();
  for (const id of [1, 3]) rmSync(nodes.node(id).dir, { recursive: true });

  const rescue = ["quorum", "rescue", "--config", left.config];
  const told = await millrace(rescue);
  expect([told.code, told.out]).toEqual([1, expect.stringContaining("could form a second cluster")]);
  expect(await printed([...rescue, "--force"])).toStartWith(
    "node 2 is the only controller: 1, 3 are no longer voters. Start it as before.\n",
  );
  await left.start();
  // Another node may have outlived this one and removed it from the ISR.
  const elect = ["elect-leaders", ...at, "--election-type", "unclean", "--all-topic-partitions"];
  const read = ["consume", ...at, "--topic", "t", "--from-beginning", "--exit-at-end"];
  await eventually(
    async () => {
      await millrace(elect);
      return millrace(["topics", ...at, "--describe", "--topic", "t"]);
    },
    ({ out }) => out.match(/Leader: 2\t/g)?.length === 3,
  );
  expect((await printed(read)).trim().split("\n").toSorted()).toEqual(["a", "b", "c"]);
  await printed(["topics", ...at, "--create", "--topic", "new", "--replication-factor", "1"]);
  expect(await printed(["topics", ...at, "--list"])).toContain("new");
}, 300_000);
