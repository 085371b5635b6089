import { expect, test } from "bun:test";
import { Nodes } from "../../support/node/nodes.ts";

test("the last node of a cluster does not wait for a session or for the shutdown timeout", async () => {
  const nodes = new Nodes(["controller", "broker"], { "broker.session.timeout.ms": "600000" });
  try {
    await nodes.startAll();
    for (const node of nodes.all) await node.stop();
    expect(nodes.node(2).log).not.toContain("controlled shutdown timed out");
  } finally {
    await nodes.remove();
  }
}, 300_000);
