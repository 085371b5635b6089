/**
 * Uses a release to create the directories of an ensemble, a single ZooKeeper server and brokers with znodes.
 *
 *   bun test/system/promises/golden_znodes.ts RELEASE OUT      as for golden.ts
 */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pack } from "./golden.ts";
import { fillZnodes, succeeds, treeOf } from "./znode_contents.ts";
import type { ZnodeInventory } from "./znode_contents.ts";
import { LAYOUTS, ZnodeServers } from "./znode_servers.ts";
import type { Layout } from "./znode_servers.ts";

/**
 * The first server ends with a snapshot and a log after it, each with a session. The second has only a log. The third
 * is stopped cleanly, and misses the last writes. Those that still run are killed.
 */
async function write(release: string, dir: string, layout: Layout): Promise<ZnodeInventory> {
  await using servers = new ZnodeServers(release, dir, layout);
  const fill = async (parent: string, running: readonly number[]): Promise<ZnodeInventory["sessions"][number]> => {
    await servers.untilServing(running);
    const client = await servers.connect(0);
    await fillZnodes(client, parent);
    return { parent, id: client.session.id.toHex(), password: client.session.password.toHex() };
  };
  for (const index of servers.indexes) await servers.start(index);
  const sessions = [await fill("/snapshotted", servers.indexes)];
  // A server writes no snapshot at shutdown if its log is very short.
  await succeeds((await servers.connect(0)).create("/padding", new Uint8Array(8192)));
  await servers.stop(0);
  const files = readdirSync(join(servers.dirOf(0), "__cluster_metadata-1"));
  if (!files.some((name) => name.endsWith(".checkpoint"))) throw new Error("the stop left no snapshot");
  await servers.start(0);
  sessions.push(await fill("/logged", servers.indexes));
  if (layout !== "standalone") await servers.stop(2);
  sessions.push(await fill("/last", servers.indexes.slice(0, 2)));
  return { sessions, tree: await treeOf(await servers.connect(0)) };
}

const [release, out] = process.argv.slice(2).map((path) => resolve(path));
if (release === undefined || out === undefined) throw new Error("give two folders: the release and the output");
const root = mkdtempSync(join(tmpdir(), "millrace-golden-"));
try {
  for (const layout of LAYOUTS) pack(out, layout, join(root, layout), await write(release, join(root, layout), layout));
} finally {
  rmSync(root, { recursive: true, force: true });
}
