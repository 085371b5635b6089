/** Builds the first file system of a guest: BusyBox, kernel modules and an init script. */
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "../programs/process.ts";
import type { DebianKernel } from "./debian_kernel.ts";

/** Writes `image`. Its init loads `modules`, runs the shell commands up to the first that fails, and powers off. */
export async function buildInitramfs(
  image: string,
  kernel: DebianKernel,
  modules: readonly string[],
  commands: readonly string[],
): Promise<void> {
  const root = `${image}.root`;
  for (const name of ["dev", "proc", "sys", "tmp", "run", "root"]) mkdirSync(join(root, name), { recursive: true });
  for (const name of ["bin", "sbin", "lib", "lib64"]) symlinkSync(`usr/${name}`, join(root, name));
  copyFileSync(kernel.busybox, join(root, "busybox"));
  const loaded = await unpackModules(root, kernel, modules);
  const init = [
    "#!/busybox sh",
    "set -e",
    "trap '/busybox poweroff -f' EXIT",
    "/busybox mount -t proc none /proc",
    "/busybox mount -t sysfs none /sys",
    "/busybox mount -t devtmpfs none /dev",
    ...loaded.map((name) => `/busybox insmod /${name}.ko`),
    ...commands,
  ];
  writeFileSync(join(root, "init"), `${init.join("\n")}\n`, { mode: 0o755 });
  await mustRun(["sh", "-c", 'find . | ./busybox cpio -o -H newc >"$0"', image], { cwd: root });
}

/** Returns the modules and what they depend on, in the order in which they can be loaded. */
async function unpackModules(root: string, kernel: DebianKernel, wanted: readonly string[]): Promise<string[]> {
  const ordered = new Set<string>();
  const add = async (name: string): Promise<void> => {
    if (ordered.has(name)) return;
    const packed = kernel.modules.get(name);
    if (packed === undefined) throw new Error(`Linux ${kernel.release} has no module ${name}`);
    const path = join(root, `${name}.ko`);
    await mustRun(["sh", "-c", '"$0" xzcat "$1" >"$2"', kernel.busybox, packed, path]);
    const depends = readFileSync(path, "latin1")
      .split("\0")
      .find((text) => text.startsWith("depends="));
    for (const other of depends?.match(/(?<=[=,])[^,]+/g) ?? []) await add(other);
    ordered.add(name);
  };
  for (const name of wanted) await add(name);
  return [...ordered];
}
