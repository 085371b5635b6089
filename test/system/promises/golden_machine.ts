/**
 * Packs the directory of a machine that a release ran with `--brokers 2`, and two backups of it.
 *
 *   bun test/system/promises/golden_machine.ts RELEASE OUT      as for golden.ts
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { mustRun } from "../../support/programs/process.ts";
import { FixedService } from "./fixed_service.ts";
import { pack } from "./golden.ts";
import { MACHINE, TWO_BROKERS, fillMachine, writeRound } from "./machine_contents.ts";

async function record(release: string, root: string, out: string): Promise<void> {
  const dir = join(root, "machine");
  const backups = join(root, "backups");
  const backUp = () => mustRun([process.execPath, join(release, "engine/cli/main.ts"), "backup", dir, backups]);
  await using service = await FixedService.start(release, dir, MACHINE, TWO_BROKERS);
  await fillMachine(service, dir);
  await backUp();
  await writeRound(service, "second");
  await backUp();
  await service.stop();
  pack(out, "machine", dir, {});
  pack(out, "machine_backups", backups, {});
}

const [release, out] = process.argv.slice(2).map((path) => resolve(path));
if (release === undefined || out === undefined) throw new Error("give two folders: the release and the output");
const root = mkdtempSync(join(tmpdir(), "millrace-golden-"));
try {
  await record(release, root, out);
} finally {
  rmSync(root, { recursive: true, force: true });
}
