/**
 * Runs disk faults on ext4, XFS and btrfs under Debian's Linux 6.12, in QEMU. What a failed fsync leaves in the page
 * cache depends on the kernel and the file system, so the host's own kernel proves nothing about it.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { obtainDebianKernel } from "../../support/guest/debian_kernel.ts";
import { QEMU, runInGuest } from "../../support/guest/guest.ts";
import { Program, hasProgram, mustRun } from "../../support/programs/process.ts";
import { seedFromEnvironment } from "../../support/programs/seeded_random.ts";
import { FILE_SYSTEMS } from "./file_systems/volume.ts";

const ROOT = join(import.meta.dir, "../../..");
const GUEST_TESTS = join(import.meta.dir, "file_systems/faults.guest.ts");
const GUEST_TEST_MS_MAX = 400_000;
const GUEST_MS_MAX = 1_800_000;
const DOWNLOAD_MS_MAX = 600_000;

/** Programs, and the Debian packages that have them. */
const PREREQUISITES = {
  [QEMU]: "qemu-system-x86",
  cc: "gcc",
  dmsetup: "dmsetup",
  losetup: "mount",
  "mkfs.ext4": "e2fsprogs",
  "mkfs.xfs": "xfsprogs",
  "mkfs.btrfs": "btrfs-progs",
};

const scratch = mkdtempSync(join(tmpdir(), "millrace-file-systems-"));

afterAll(async () => {
  await Program.killAll();
  rmSync(scratch, { recursive: true });
});

function requirePrerequisites(): void {
  if (process.platform !== "linux" || process.arch !== "x64" || !hasProgram("apt-get")) {
    throw new Error("this check needs Debian on x86-64, because the guest runs the host's programs");
  }
  const missing = Object.entries(PREREQUISITES).flatMap(([program, name]) => (hasProgram(program) ? [] : [name]));
  if (missing.length > 0) throw new Error(`run \`apt-get install ${missing.join(" ")}\`, and put /usr/sbin in PATH`);
}

/** Under emulation, a broker takes too long to start from the sources. */
async function bundledEntry(): Promise<string> {
  const given = process.env["MILLRACE_ENTRY"];
  if (given !== undefined) return given;
  const entry = join(scratch, "bundle/main.js");
  await mustRun([process.execPath, join(ROOT, "engine/packaging/bundle.ts"), entry]);
  return entry;
}

test(
  "disk faults on ext4, XFS and btrfs under Debian's kernel",
  async () => {
    requirePrerequisites();
    // The guest may have another compiler, and is too slow to run it.
    await mustRun(["node", join(ROOT, "native/prebuild.mjs"), "--own"]);
    const entry = await bundledEntry();
    const jitOptions = Object.entries(process.env).filter(([name]) => name.startsWith("BUN_JSC_"));
    const selection = ["-t", process.env["MILLRACE_TESTS"] ?? "."];
    const command = [process.execPath, "test", "--timeout", String(GUEST_TEST_MS_MAX), ...selection, GUEST_TESTS];
    const { code, output } = await runInGuest(command, {
      kernel: await obtainDebianKernel(),
      // The file systems ask for their checksum by name, so it is not among their dependencies.
      modules: ["crc32c_generic", "loop", "dm-mod", "dm-delay", ...Object.keys(FILE_SYSTEMS)],
      shared: [dirname(process.execPath), dirname(entry), ROOT],
      cwd: ROOT,
      env: { ...Object.fromEntries(jitOptions), MILLRACE_ENTRY: entry, MILLRACE_SEED: String(seedFromEnvironment()) },
      timeoutMs: GUEST_MS_MAX,
    });
    console.log(output);
    expect(code).toBe(0);
    expect(output).toMatch(/^ *[1-9]\d* pass$/m);
  },
  DOWNLOAD_MS_MAX + GUEST_MS_MAX,
);
