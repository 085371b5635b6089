/** Runs a command in an emulated machine without a network, which sees the host's programs read-only. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Program } from "../programs/process.ts";
import type { DebianKernel } from "./debian_kernel.ts";
import { buildInitramfs } from "./initramfs.ts";

export const QEMU = "qemu-system-x86_64";
const KERNEL_OPTIONS = [
  "console=ttyS0 quiet loglevel=1 panic=-1",
  // These save time under emulation. With fixed addresses, QEMU reuses the code that it translated for a library.
  "mitigations=off init_on_alloc=0 cryptomgr.notests norandmaps transparent_hugepage=never",
].join(" ");
const SHARE_OPTIONS = "ro,trans=virtio,cache=loose,msize=512000";
const EXIT_LINE = "the guest's command exited with";

export interface GuestOptions {
  readonly kernel: DebianKernel;
  readonly modules: readonly string[];
  /** Directories besides /usr and /etc. They have the same paths in the guest. */
  readonly shared: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly timeoutMs: number;
}

/** Returns the command's exit code and the console's output. Throws if the guest hangs or crashes. */
export async function runInGuest(
  command: readonly string[],
  options: GuestOptions,
): Promise<{ code: number; output: string }> {
  const folder = mkdtempSync(join(tmpdir(), "millrace-guest-"));
  const initramfs = join(folder, "initramfs");
  const shares = ["/usr", "/etc", ...options.shared];
  const env = { HOME: "/root", PATH: "/usr/bin:/usr/sbin", NO_COLOR: "1", ...options.env };
  const words = ["/usr/bin/env", ...Object.entries(env).map((pair) => pair.join("=")), ...command];
  let machine: Program | undefined;
  try {
    await buildInitramfs(
      initramfs,
      options.kernel,
      ["9pnet_virtio", "9p", ...options.modules],
      [
        "/busybox ip link set lo up",
        "/busybox mount -t tmpfs -o size=100% none /tmp",
        ...shares.flatMap((path, index) => [
          `/busybox mkdir -p ${quoted(path)}`,
          `/busybox mount -t 9p -o ${SHARE_OPTIONS} share${index} ${quoted(path)}`,
        ]),
        `cd ${quoted(options.cwd)}`,
        `code=0; ${words.map(quoted).join(" ")} || code=$?`,
        `echo "${EXIT_LINE} $code."`,
        // Setting the terminal waits for its output, which the power-off would cut short.
        "/busybox stty sane",
      ],
    );
    machine = Program.start(qemuCommand(options.kernel, initramfs, shares));
    const [, code] = await machine.waitFor(new RegExp(String.raw`${EXIT_LINE} (\d+)\.`), options.timeoutMs);
    return { code: Number(code), output: machine.output.replaceAll("\r", "") };
  } finally {
    await machine?.kill();
    rmSync(folder, { recursive: true });
  }
}

function qemuCommand(kernel: DebianKernel, initramfs: string, shares: readonly string[]): string[] {
  return [
    QEMU,
    // Emulation needs no KVM. Nehalem has the SSE 4.2 that Bun needs.
    ...["-accel", "tcg", "-cpu", "Nehalem", "-m", "3G"],
    ...["-nodefaults", "-no-reboot", "-display", "none", "-serial", "stdio"],
    ...["-kernel", kernel.image, "-initrd", initramfs, "-append", KERNEL_OPTIONS],
    ...shares.flatMap((path, index) => [
      "-virtfs",
      `local,path=${path.replaceAll(",", ",,")},mount_tag=share${index},security_model=none,readonly=on`,
    ]),
  ];
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", String.raw`'\''`)}'`;
}
