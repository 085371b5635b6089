/** A volume that Kubernetes gives to a group (fsGroup), used by one user ID after another. */
import { afterAll, expect, test } from "bun:test";
import { chmodSync, chownSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MAIN } from "../../support/cli/harness.ts";

const FIRST_USER = 1_000_670_000;
const SECOND_USER = 1_000_680_000;
const GROUP = 1_000_690_000;
const volume = mkdtempSync(join(tmpdir(), "millrace-volume-"));
afterAll(() => rmSync(volume, { recursive: true }));

function asUser(user: number, ...args: string[]): string[] {
  return ["env", "setpriv", `--reuid=${user}`, "--regid=65534", `--groups=${GROUP}`, process.execPath, ...args];
}

const canChangeUser = Bun.spawnSync(asUser(FIRST_USER, MAIN, "--version")).exitCode === 0;

/** Appends a record as that user, and returns the number of records. */
function appendAs(user: number): string {
  const program = `
    import { openDatabase } from ${JSON.stringify(join(import.meta.dir, "../../../engine/embed/index.ts"))};
    const db = await openDatabase(${JSON.stringify(join(volume, "data"))});
    const topic = await db.topic("t");
    await topic.append({ value: 1 });
    console.log(String((await Array.fromAsync(topic.read())).length));
    await db.close();`;
  const child = Bun.spawnSync(asUser(user, "--eval", program), { cwd: volume });
  if (child.exitCode !== 0) throw new Error(child.stderr.toString());
  return child.stdout.toString().trim();
}

test.skipIf(!canChangeUser)("the data is private, and another user continues once it is given to the group", () => {
  chownSync(volume, 0, GROUP);
  chmodSync(volume, 0o2770);
  expect(appendAs(FIRST_USER)).toBe("1");
  const { gid, mode } = statSync(join(volume, "data/meta.properties"));
  expect([gid, mode & 0o077, statSync(volume).mode & 0o070]).toEqual([GROUP, 0, 0o070]);
  // The kubelet does this when it mounts the volume for a new group, or always with fsGroupChangePolicy: Always.
  expect(Bun.spawnSync(["chmod", "-R", "g+rwX", volume]).exitCode).toBe(0);
  expect(appendAs(SECOND_USER)).toBe("2");
});
