/**
 * Uses a release of Millrace to create backups, and the directories of a cluster that has grown from one node.
 *
 *   bun test/system/promises/golden_cluster.ts RELEASE OUT      as for golden.ts
 *
 * OUT gets grown.tar.gz and backups.tar.gz, each with a NAME.json of what the release itself found in it.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Client } from "../../../engine/cluster/client/client.ts";
import { fill, WHILE_FILLING } from "./contents.ts";
import { inventoryBy, pack, withBroker } from "./golden.ts";
import { GrownCluster, REPLICATED } from "./grown_cluster.ts";

async function grow(release: string, root: string, out: string): Promise<void> {
  const cluster = new GrownCluster(release, join(root, "grown"), WHILE_FILLING);
  try {
    await cluster.start(0);
    const client = await Client.connect({ ...cluster.addressOf(0), clientId: "golden" });
    await fill(client, cluster.dirOf(0));
    client.close();
    await cluster.start(1);
    await cluster.start(2);
    for (const topic of REPLICATED) await cluster.says(`topics --alter --topic ${topic} --replication-factor 3`);
    await cluster.says(
      "topics --create --topic later --partitions 3 --replication-factor 3 --config min.insync.replicas=2",
    );
    await cluster.untilReplicated();
    await cluster.says("produce --topic later", "one\ntwo\nthree\n");
    await cluster.says("consume --topic later --group later --from-beginning --max-messages 3");
    const told = await cluster.tell();
    await cluster.kill(2);
    for (const index of [1, 0]) await cluster.stop(index);
    pack(out, "grown", join(root, "grown"), told);
  } finally {
    await cluster.killAll();
  }
}

/** The second backup is incremental, and taken while the broker runs. */
async function backUp(release: string, root: string, out: string): Promise<void> {
  const data = join(root, "data");
  const backups = join(root, "backups");
  const run = (args: readonly string[], input = ""): void => {
    const ran = Bun.spawnSync([process.execPath, join(release, "engine/cli/main.ts"), ...args], {
      stdin: Buffer.from(input),
    });
    if (!ran.success) throw new Error(`${args.join(" ")}: ${ran.stderr.toString()}`);
  };
  await withBroker(
    release,
    data,
    WHILE_FILLING,
    async (client) => {
      await fill(client, data);
      run(["backup", data, backups]);
      run(["produce", "-b", `${client.host}:${client.port}`, "--topic", "indexed"], "after the first backup\n");
      run(["backup", data, backups]);
    },
    "stop",
  );
  const restored: Record<string, unknown> = {};
  for (const number of ["1", "2"]) {
    run(["restore", backups, join(root, number), "--backup", number]);
    restored[number] = await inventoryBy(release, join(root, number));
  }
  pack(out, "backups", backups, restored);
}

const [release, out] = process.argv.slice(2).map((path) => resolve(path));
if (release === undefined || out === undefined) throw new Error("give two folders: that of a release, and where to");
const root = mkdtempSync(join(tmpdir(), "millrace-golden-"));
try {
  await grow(release, root, out);
  await backUp(release, root, out);
} finally {
  rmSync(root, { recursive: true, force: true });
}
