/**
 * Uses a release of Millrace to create a tiered topic with its object store, and the objects of an S3 backup.
 *
 *   bun test/system/promises/golden_objects.ts RELEASE OUT      as for golden.ts; needs micromamba for SeaweedFS
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { CREDENTIALS, Seaweed } from "../../support/objects/seaweed.ts";
import { linesOf } from "../../support/objects/tiered_topic.ts";
import { mustRun } from "../../support/programs/process.ts";
import { pack, withBroker } from "./golden.ts";
import { withTieredTopic } from "./tiered_broker.ts";
import type { TieredInventory } from "./tiered_broker.ts";

const COUNT = 3_500;

function tier(release: string, dir: string): Promise<TieredInventory> {
  mkdirSync(join(dir, "remote"), { recursive: true });
  return withTieredTopic(release, dir, async (topic) => {
    await topic.create();
    await topic.produce(linesOf(0, COUNT));
    return { count: COUNT, localStart: await topic.untilLocalFrom(2_000) };
  });
}

/** Copies the objects of a full and an incremental backup to `dir`. Resolves to the values in the topic "t". */
async function backUp(release: string, dir: string): Promise<string[]> {
  await using s3 = await new Seaweed().start();
  const data = `${dir}-data`;
  const values = ["full", "incremental"];
  const millrace = [process.execPath, join(release, "engine/cli/main.ts")];
  await withBroker(
    release,
    data,
    {},
    async ({ host, port }) => {
      const topic = ["-b", `${host}:${port}`, "--topic", "t"];
      await mustRun([...millrace, "topics", ...topic, "--create", "--config", "retention.ms=-1"]);
      for (const value of values) {
        await mustRun([...millrace, "produce", ...topic], { input: `${value}\n` });
        await mustRun([...millrace, "backup", data, "s3://logs/golden"], { env: s3.env });
      }
    },
    "stop",
  );
  const bucket = new Bun.S3Client({ ...CREDENTIALS, sessionToken: "", endpoint: s3.endpoint, bucket: "logs" });
  for (const key of await s3.keysBelow("golden/")) await Bun.write(join(dir, key), await bucket.file(key).bytes());
  return values;
}

const [release, out] = process.argv.slice(2).map((path) => resolve(path));
if (release === undefined || out === undefined) throw new Error("give two folders: the release and the output");
const root = mkdtempSync(join(tmpdir(), "millrace-golden-"));
try {
  pack(out, "tiered", join(root, "tiered"), await tier(release, join(root, "tiered")));
  pack(out, "bucket", join(root, "bucket"), await backUp(release, join(root, "bucket")));
} finally {
  rmSync(root, { recursive: true, force: true });
}
