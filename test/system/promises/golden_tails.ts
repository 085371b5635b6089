/**
 * Kills a broker of a release while write-behind holds acknowledged records, and packs its directory unchanged.
 *
 *   bun test/system/promises/golden_tails.ts RELEASE OUT      as for golden.ts
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { Client } from "../../../engine/cluster/client/client.ts";
import { createTopic, produce, TIMELESS } from "./contents.ts";
import { pack, withBroker } from "./golden.ts";
import { offsetsNotInSegment, PARTITIONS, TOPIC, valueAt } from "./tail_contents.ts";

const ROUNDS_MAX = 500;
const TAIL_RECORDS_MIN = 3;

function hasTails(dir: string, count: number): boolean {
  return PARTITIONS.every((partition) => offsetsNotInSegment(dir, partition, count).length >= TAIL_RECORDS_MIN);
}

const [release, out] = process.argv.slice(2).map((path) => resolve(path));
if (release === undefined || out === undefined) throw new Error("give two folders: the release and the output");
const dir = mkdtempSync(join(tmpdir(), "millrace-golden-"));
try {
  let count = 0;
  const fill = async (client: Client): Promise<void> => {
    await createTopic(client, TOPIC, PARTITIONS.length);
    do {
      await Promise.all(PARTITIONS.map((partition) => produce(client, TOPIC, partition, [valueAt(partition, count)])));
    } while (++count < ROUNDS_MAX && !hasTails(dir, count));
  };
  await withBroker(release, dir, TIMELESS, fill, "kill");
  if (!hasTails(dir, count)) throw new Error("the tails were written before the kill: run this again");
  pack(out, "tails", dir, { count });
} finally {
  rmSync(dir, { recursive: true, force: true });
}
