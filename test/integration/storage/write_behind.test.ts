/** What clients and other processes see of records that are only in a broker's memory and its journal. */
import { expect, test } from "bun:test";
import { cpSync, existsSync, renameSync } from "node:fs";
import { Client } from "../../../engine/cluster/client/client.ts";
import type { TailedFile } from "../../../engine/storage/segment/segment_file.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { openLog } from "../../../engine/embed/open_log.ts";
import { command, newPaths, restored, startNode } from "../../support/backup/world.ts";
import { native, readBytes } from "../../support/log_harness.ts";

const path = newPaths();
const TOPICS = { t: 1, u: 1, v: 1, w: 1, x: 1, y: 1, z: 1, a: 1 };
type Node = Awaited<ReturnType<typeof startNode>>;

/** Appends until a part of "t" is in its file, and several chunks are not and are not being written. */
async function hold(node: Node): Promise<void> {
  for (let round = 0; round < 2_000; round++) {
    await Promise.all(Object.keys(TOPICS).map((topic) => node.append(topic, [`${round}`.padEnd(30_000, ".")])));
    const { tail } = node.partition("t").log.readableSegments.at(-1)!.file as TailedFile;
    if (tail !== null && tail.to - tail.from > 70_000 && !Reflect.get(tail, "isWriting")) return;
  }
  throw new Error("nothing was held in memory");
}

test.skipIf(!native.capabilities.threads)(
  "a fetch goes on in memory where the file ends",
  async () => {
    await using node = await startNode(path(), TOPICS);
    const client = await Client.connect({ host: "127.0.0.1", port: node.port, clientId: "test" });
    await hold(node);
    const { log } = node.partition("t");
    for (const fetchOffset of [0, log.logEndOffset - 2]) {
      const topics = [{ topic: "t", partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 50 << 20 }] }];
      const request = { maxWaitMs: 0, minBytes: 0, topics };
      const { responses } = await client.call({ request: fetchRequest, response: fetchResponse }, request, 12);
      const expected = readBytes(log, fetchOffset, log.logEndOffset);
      expect(Buffer.compare(responses[0]!.partitions[0]!.records!, expected)).toBe(0);
    }
    client.close();
  },
  60_000,
);

test.skipIf(!native.capabilities.threads)(
  "after kill -9, a backup and a read-only log have every acknowledged record",
  async () => {
    const killed = path();
    const backups = path();
    await using node = await startNode(path(), TOPICS);
    await hold(node);
    cpSync(node.dir, killed, { recursive: true });
    const acknowledged = node.values("t");

    await using reader = await openLog({ dir: killed, topic: "t", readOnly: true });
    const read = await Array.fromAsync(reader.read(), ({ value }) => Buffer.from(value!).toString());
    expect(Bun.deepEquals(read, acknowledged)).toBe(true);

    await command("backup", killed, backups);
    await using copy = await restored(backups, path());
    expect(Bun.deepEquals(copy.values("t"), acknowledged)).toBe(true);
  },
  60_000,
);

test.skipIf(!native.capabilities.threads)(
  "a partition that was moved away from its journal stops the start until it is back",
  async () => {
    const dirs = [path(), path()];
    const killed = [path(), path()];
    await using node = await startNode(dirs, TOPICS);
    await hold(node);
    dirs.forEach((dir, at) => cpSync(dir, killed[at]!, { recursive: true }));
    const [home, away] = (existsSync(`${killed[0]}/t-0`) ? killed : killed.toReversed()).map((dir) => `${dir}/t-0`);
    renameSync(home!, away!);
    await expect(startNode(killed)).rejects.toThrow("Move it back");
    renameSync(away!, home!);
    await using again = await startNode(killed);
    expect(Bun.deepEquals(again.values("t"), node.values("t"))).toBe(true);
  },
  60_000,
);
