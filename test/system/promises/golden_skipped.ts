/**
 * Packs a database of a release after `deleteBefore` past aborted records, and its backup.
 *
 *   bun test/system/promises/golden_skipped.ts RELEASE OUT      as for golden.ts
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { until } from "../../support/programs/until.ts";
import { pack } from "./golden.ts";

type Library = typeof import("../../../engine/embed/index.ts");
type Transactions = typeof import("../../support/kafka_transactions.ts");

async function write(release: string, dir: string, backups: string): Promise<void> {
  const { openDatabase } = (await import(join(release, "engine/embed/index.ts"))) as Library;
  // Only a broker from the same copy of the engine can share the open database.
  const transactions = join(release, "test/support/kafka_transactions.ts");
  const { transactionsIn } = (await import(transactions)) as Transactions;
  await using database = await openDatabase(dir);
  const topic = await database.topic("t");
  await (await topic.position("behind")).save(await topic.append({ value: "read by both" }));
  await (await topic.position("current")).save(await topic.append({ value: "read by one" }));
  {
    await using client = await transactionsIn(dir);
    await (await client.begin(["aborted", "aborted too"])).abort();
    await until("the marker is written", () => topic.endOffset() === 5);
  }
  await topic.deleteBefore(5);
  // Without the segment, only the note shows that the deleted records were aborted.
  await topic.cleanUp();
  await topic.append({ value: "next" });
  await database.backup(backups);
}

const [release, out] = process.argv.slice(2).map((path) => resolve(path));
if (release === undefined || out === undefined) throw new Error("give two folders: the release and the output");
const root = mkdtempSync(join(tmpdir(), "millrace-golden-"));
try {
  await write(release, join(root, "skipped"), join(root, "backups"));
  pack(out, "skipped", join(root, "skipped"), {});
  pack(out, "skipped_backups", join(root, "backups"), {});
} finally {
  rmSync(root, { recursive: true, force: true });
}
