/**
 * Packs the directory of a machine that a release ran with `--brokers 2` until SIGKILL, and a backup of that directory.
 *
 *   bun test/system/promises/golden_killed_machine.ts RELEASE OUT      as for golden.ts
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { CLEAN_SHUTDOWN_FILE } from "../../../engine/storage/directory/clean_shutdown.ts";
import { mustRun } from "../../support/programs/process.ts";
import { FixedService } from "./fixed_service.ts";
import { pack } from "./golden.ts";
import { MACHINE, TWO_BROKERS, fillMachine, writeRound } from "./machine_contents.ts";

async function record(release: string, root: string, out: string): Promise<void> {
  const dir = join(root, "machine");
  const backups = join(root, "backups");
  await using service = await FixedService.start(release, dir, MACHINE, TWO_BROKERS);
  await fillMachine(service, dir);
  await writeRound(service, "second");
  await service.kill();
  for (const broker of [dir, join(dir, "millrace.brokers/2")]) {
    if (existsSync(join(broker, CLEAN_SHUTDOWN_FILE))) throw new Error(`${broker} was shut down cleanly`);
  }
  pack(out, "killed_machine", dir, {});
  await mustRun([process.execPath, join(release, "engine/cli/main.ts"), "backup", dir, backups]);
  pack(out, "killed_machine_backups", backups, {});
}

const [release, out] = process.argv.slice(2).map((path) => resolve(path));
if (release === undefined || out === undefined) throw new Error("give two folders: the release and the output");
const root = mkdtempSync(join(tmpdir(), "millrace-golden-"));
try {
  await record(release, root, out);
} finally {
  rmSync(root, { recursive: true, force: true });
}
