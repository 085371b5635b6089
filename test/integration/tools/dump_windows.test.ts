/** `millrace dump` with the paths of Windows. */
import { expect, test } from "bun:test";
import { join } from "node:path";

const ROOT = join(import.meta.dir, "../../..");
const SEGMENT = "00000000000000000007.log";

/** Runs in a child process, because the platform is read once, when its module is loaded. */
function dumpOnWindows(path: string): string {
  const program = `
    Bun.plugin({
      name: "windows",
      setup: (build) => build.onLoad({ filter: /windows_paths\\.ts$/ }, async ({ path }) => ({
        loader: "ts",
        contents: (await Bun.file(path).text()).replace("process.platform", '"win32"'),
      })),
    });
    const { dumpFile } = await import("./engine/tools/inspect/dump.ts");
    const { SimulatedDisk } = await import("./test/support/simulated/disk_simulated.ts");
    const [disk, path] = [new SimulatedDisk(), ${JSON.stringify(path)}];
    disk.install(path, new Uint8Array(3).fill(1));
    for (const line of dumpFile(disk, path, {})) console.log(line);`;
  const { stderr, stdout } = Bun.spawnSync([process.execPath, "-e", program], { cwd: ROOT });
  return `${stdout.toString()}${stderr.toString()}`;
}

test("a file is recognized and named by what follows the last backslash", () => {
  const path = `C:\\data\\t-0\\${SEGMENT}`;
  expect(dumpOnWindows(path).split("\n")).toEqual([
    `Dumping ${path}`,
    "Log starting offset: 7",
    `Found 3 invalid bytes at the end of ${SEGMENT}`,
    "",
  ]);
});
