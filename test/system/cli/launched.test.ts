/** A command that was started by the launcher does not outlive it. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MAIN } from "../../support/cli/harness.ts";

test("a broker stops cleanly when its launcher was killed", async () => {
  const root = mkdtempSync(join(tmpdir(), "millrace-launched-"));
  try {
    const command = `MILLRACE_LAUNCHER_PID=$$ "$0" "$1" serve --port 0 --dir "$2" & wait`;
    const launcher = Bun.spawn(["/bin/sh", "-c", command, process.execPath, MAIN, join(root, "data")], {
      stdin: "ignore",
      stdout: "pipe",
      stderr: "ignore",
    });
    let output = "";
    for await (const chunk of launcher.stdout) {
      output += new TextDecoder().decode(chunk);
      if (output.includes("\ntry:")) launcher.kill("SIGKILL");
    }
    // The broker held the other end of the pipe until it was gone.
    expect(output).toContain("millrace ready on");
    const check = Bun.spawnSync([process.execPath, MAIN, "check", "--strict", join(root, "data")]);
    expect(check.exitCode).toBe(0);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}, 180_000);
