import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun } from "../../support/programs/process.ts";

/** Each reading of the clock is 20 ms later, as on a busy machine, so all sliced work waits for a timer. */
const PROGRAM = `
  let lateMs = 0;
  const now = performance.now.bind(performance);
  performance.now = () => now() + (lateMs += 20);
  const { openLog, startBroker } = require(${JSON.stringify(join(import.meta.dir, "../../../engine/embed/index.ts"))});
  (async (dir) => {
    const log = await openLog({ dir, topic: "t", partitions: 30 });
    await log.append([{ value: "a" }, { value: "b" }]);
    await (await log.position("reader")).save(1);
    await (await startBroker({ dir, port: 0 })).close();
    await log.offsetForTimestamp(0);
    await log.deleteBefore(1);
    await log.flush();
    await log.close();
    console.log("done");
  })(process.argv[1]);
`;

test("a program does not exit while it awaits a call of the library", async () => {
  const dir = mkdtempSync(join(tmpdir(), "millrace-alive-"));
  try {
    expect((await mustRun([process.execPath, "-e", PROGRAM, dir], { timeoutMs: 60_000 })).stdout).toBe("done\n");
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}, 90_000);
