/** A broker of any release with its data in ROOT/data and its tiered storage in ROOT/remote. */
import { join } from "node:path";
import { SOON, TieredTopic } from "../../support/objects/tiered_topic.ts";
import { Program } from "../../support/programs/process.ts";
import { serverEntryOf } from "../../support/programs/server_entry.ts";

export interface TieredInventory {
  readonly count: number;
  /** Earlier records are only in the store. */
  readonly localStart: number;
}

export async function withTieredTopic<Result>(
  release: string,
  root: string,
  work: (topic: TieredTopic, broker: Program) => Promise<Result>,
  flags: readonly string[] = [],
): Promise<Result> {
  const settings = [
    "log.retention.ms=-1",
    "log.retention.check.interval.ms=200",
    "log.initial.task.delay.ms=0",
  ].flatMap((each) => ["--set", each]);
  const places = ["--port", "0", "--dir", join(root, "data"), "--remote", join(root, "remote")];
  const program = Program.start([
    process.execPath,
    serverEntryOf(release),
    "serve",
    ...places,
    ...SOON,
    ...settings,
    ...flags,
  ]);
  try {
    const [, address] = await program.waitFor(/^millrace ready.*?(127\.0\.0\.1:\d+)/m, 300_000);
    const result = await work(new TieredTopic({ address: address! }), program);
    if ((await program.stop()) !== 0) throw new Error(program.output);
    return result;
  } finally {
    await program.kill();
  }
}
