/** `bun bench/run.ts backup [MB] [PARTITIONS]` times backup and restore against `cp` and `sync` of the same files. */
import { scratchDirectory } from "../../engine/io/system/disk_scratch.ts";
import { startNode } from "../../test/support/backup/world.ts";
import { batchOf } from "../../test/support/broker/harness.ts";
import { MAIN } from "../../test/support/cli/harness.ts";
import { keepRawData } from "../raw_data.ts";

const [megabytes = 1000, partitions = 10] = process.argv.slice(2).map(Number);
const BATCH_BYTES = 16_000;

using root = scratchDirectory();
await using node = await startNode(`${root.path}/data`, { t: partitions }, { "flush.mode": "os" });
for (let count = 0; count < (megabytes * 1e6) / BATCH_BYTES; count++) {
  const value = crypto.getRandomValues(new Uint8Array(BATCH_BYTES));
  const result = node.partition("t", count % partitions).append([batchOf([{ value }])], "client");
  if (!result.ok) throw new Error(result.message);
  await result.settled;
}
Bun.spawnSync(["sync", "-f", root.path]);

const STEPS = {
  "cp and sync": ["sh", "-c", "cp -a data copy && sync -f copy"],
  "first backup": [process.execPath, MAIN, "backup", "data", "backups"],
  "next backup": [process.execPath, MAIN, "backup", "data", "backups"],
  verify: [process.execPath, MAIN, "backup", "--verify", "backups"],
  restore: [process.execPath, MAIN, "restore", "backups", "restored"],
};
const rows: string[][] = [];
for (const [name, command] of Object.entries(STEPS)) {
  const startMs = performance.now();
  const { resourceUsage, stderr, success } = Bun.spawnSync(command, { cwd: root.path });
  if (!success) throw new Error(stderr.toString());
  const seconds = (performance.now() - startMs) / 1e3;
  const cpu = Number(resourceUsage.cpuTime.total) / 1e6;
  console.log(`${name.padEnd(13)} ${seconds.toFixed(2)} s, ${cpu.toFixed(2)} s of processor`);
  rows.push([name, seconds.toFixed(2), cpu.toFixed(2)]);
}
keepRawData({ table: { header: ["", "Elapsed, s", "CPU, s"], rows } });
