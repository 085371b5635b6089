/** The heap that idle groups take, measured in a process of its own. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun } from "../../support/programs/process.ts";
import type { StateSize } from "../../support/programs/state_sizes.ts";

const PROGRAM = join(import.meta.dir, "../../support/programs/state_sizes.ts");
const dir = mkdtempSync(join(tmpdir(), "millrace-sizes-"));
afterAll(() => rmSync(dir, { recursive: true }));

test.each(["offsets only", "classic", "consumer", "share", "streams"])(
  "an idle group takes at most 1.2 KiB, and about as much as is estimated: %s",
  async (kind) => {
    const command = [process.execPath, PROGRAM, join(dir, kind), "16000", `idle group: ${kind}`];
    const { bytes, estimate } = JSON.parse((await mustRun(command, { timeoutMs: 300_000 })).stdout) as StateSize;
    expect(bytes).toBeLessThanOrEqual(1.2 * 1024);
    expect(bytes / estimate).toBeWithin(0.5, 1.5);
  },
  300_000,
);
