/** The znodes and sessions of a release are served by every later one. `golden_znodes.ts` makes the directories. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { Op, ZkError } from "../../../engine/zookeeper/wire/protocol.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { releasesSince, unpacked } from "./unpacked.ts";
import { fillZnodes, succeeds, treeOf } from "./znode_contents.ts";
import type { ZnodeInventory } from "./znode_contents.ts";
import { LAYOUTS, SESSION_MS, ZnodeServers } from "./znode_servers.ts";

const CASES = releasesSince(2).flatMap((release) => LAYOUTS.map((layout) => [release, layout] as const));

describe.each(CASES)("znodes of %s, %s", (release, layout) => {
  const golden = unpacked<ZnodeInventory>(release, layout);

  test("every server has the tree, sessions resume, and new writes survive a restart", async () => {
    await using servers = new ZnodeServers(join(import.meta.dir, "../../.."), golden.dir, layout);
    const startAndExpect = async (tree: ZnodeInventory["tree"]): Promise<void> => {
      await Promise.all(servers.indexes.map((index) => servers.start(index)));
      await servers.untilServing();
      for (const index of servers.indexes) expect(await treeOf(await servers.connect(index))).toEqual(tree);
    };
    await startAndExpect(golden.found.tree);
    const client = await servers.connect(0);
    for (const { id, parent, password } of golden.found.sessions) {
      const session = { id: Uint8Array.fromHex(id), password: Uint8Array.fromHex(password), timeoutMs: SESSION_MS };
      const owner = await servers.connect(0, { session });
      expect(owner.session).toEqual(session);
      await succeeds(owner.call(Op.CLOSE_SESSION));
      expect(await client.text(`${parent}/ephemeral`)).toBe(ZkError.NO_NODE);
    }
    await fillZnodes(client, "/upgraded");
    const upgraded = await treeOf(client);
    for (const index of servers.indexes) await servers.stop(index);
    for (const index of servers.indexes) expect(await problemsIn(servers.dirOf(index))).toBe("");
    await startAndExpect(upgraded);
  }, 600_000);
});
