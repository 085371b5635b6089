/** `millrace bench disk`: what the disk under a directory can do. */
import { SystemClock } from "../../io/clock.ts";
import type { Flags, Terminal } from "../shell/command.ts";
import { durationOf } from "./bench_flags.ts";
import { interruption, runFacts } from "./bench_world.ts";
import { diskLines, diskWarnings } from "./disk_facts.ts";
import { PROBE_BYTES_NEEDED, measureDisk } from "./disk_probe.ts";
import { CLEANUP_MS, TimeLimit } from "./time_limit.ts";
import { openWorkspace } from "./workspace.ts";

const DURATION_MS = 4_000;
/** For the last writes to a slow disk. */
const OVERRUN_MS = 20_000;
const GRACE_MS = 2_000;

export async function benchDisk(flags: Flags, terminal: Terminal): Promise<number> {
  const durationMs = durationOf(flags, DURATION_MS);
  const host = openWorkspace(flags.text("dir"), PROBE_BYTES_NEEDED);
  const facts = runFacts();
  const clock = new SystemClock();
  const limitMs = durationMs + OVERRUN_MS + CLEANUP_MS;
  using limit = new TimeLimit({ clock, limitMs, interrupted: interruption(clock), tell: () => {} });
  const disk = await limit.run(() => measureDisk(host, durationMs, limit.signal), GRACE_MS);
  const json = JSON.stringify({ facts, disk, warnings: diskWarnings(disk) });
  terminal.out(`${flags.switch("json") ? json : diskLines(disk).join("\n")}\n`);
  return 0;
}
