/** The CLI does not mistake a URL or unexpanded shell syntax for a local path. */
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MAIN, cliWorld, printed } from "../../support/cli/harness.ts";

const world = cliWorld();

async function runIn(cwd: string, args: readonly string[]): Promise<{ code: number; error: string }> {
  const child = Bun.spawn([process.execPath, MAIN, ...args], { cwd, stdout: "ignore", stderr: "pipe" });
  return { error: await new Response(child.stderr).text(), code: await child.exited };
}

const newFolder = (): string => mkdtempSync(join(world.root, "cwd-"));

async function expectRefusal(args: readonly string[], reason: string): Promise<void> {
  const cwd = newFolder();
  const { code, error } = await runIn(cwd, args);
  expect(error).toContain(reason);
  expect([code, readdirSync(cwd)]).toEqual([1, []]);
}

test.each([
  ["gs://bucket/x", "is a URL"],
  ["file:///mnt/my%20backups", "write /mnt/my backups"],
  ["backup@nas.example:backups", "another machine"],
  ["nas:/backups", "another machine"],
  ["~/backups", "~ was not expanded"],
  ["$BACKUPS/node1", "$BACKUPS was not expanded"],
  ["backups/${HOSTNAME}", "${HOSTNAME} was not expanded"],
])("backup refuses the target %s", (target, reason) => expectRefusal(["backup", world.dataDir, target], reason));

test("restore refuses such names on both sides, and in log.dirs", async () => {
  const backups = join(world.root, "backups");
  const config = join(world.root, "server.properties");
  await printed(["backup", world.dataDir, backups]);
  writeFileSync(config, "log.dirs=~/data\n");
  await expectRefusal(["restore", backups, "~/data"], "~ was not expanded");
  await expectRefusal(["restore", backups, "--config", config], "~ was not expanded");
  await expectRefusal(["restore", "gs://bucket/x", "data"], "is a URL");
  await expectRefusal(["restore", backups, "s3://bucket/x"], "is a URL");
});

test("flags that name a file refuse them", async () => {
  await expectRefusal(
    ["topics", ...world.at, "--list", "--command-config=~/c"],
    "--command-config ~/c: ~ was not expanded",
  );
  await expectRefusal(["reassign", ...world.at, "--verify", "--reassignment-json-file", "s3://b/p.json"], "is a URL");
});

test("a folder that has such a name can be used", async () => {
  const cwd = newFolder();
  for (const target of ["./gs:/bucket", "backup-12:30", "old~"]) {
    expect(await runIn(cwd, ["backup", world.dataDir, target])).toEqual({ code: 0, error: "" });
  }
  expect((await runIn(cwd, ["backup", "--verify", "gs://bucket"])).error).toContain("./gs:/bucket");
  mkdirSync(join(cwd, "~/backups"), { recursive: true });
  const { code, error } = await runIn(cwd, ["backup", world.dataDir, "~/backups"]);
  expect(code).toBe(0);
  expect(error).toContain(`warning: ~/backups: ~ was not expanded: using ${cwd}/~/backups`);
});
