/**
 * Loads the shared libraries inside the single executable from memory. Bun would extract them into $TMPDIR, which
 * is read-only or mounted noexec in many containers.
 */
import { dlopen } from "bun:ffi";
import { closeSync, readFileSync, writeFileSync } from "node:fs";

const EMBEDDED = "/$bunfs/";
const MFD_CLOEXEC = 1;

/** Calls `load` with a path that the system's loader can open. */
export function withLoadablePath<Library>(path: string, load: (path: string) => Library): Library {
  if (!path.startsWith(EMBEDDED) || process.platform !== "linux") return load(path);
  let descriptor = -1;
  try {
    descriptor = createMemoryFile();
    writeFileSync(descriptor, readFileSync(path));
    // The descriptor stays open: the loader knows a library by its path, so no other may get this number.
    return load(`/proc/self/fd/${descriptor}`);
  } catch {
    // The system forbids executable memory files, or has no /proc. Bun's own extraction may still work.
    if (descriptor >= 0) closeSync(descriptor);
    return load(path);
  }
}

/** Returns the exports of a Node-API addon. compile.ts puts a call of this in the place of each `.node` file. */
export function loadAddon(path: string): unknown {
  return withLoadablePath(path, (loadable) => {
    const addon = { exports: {} };
    process.dlopen(addon, loadable);
    return addon.exports;
  });
}

function createMemoryFile(): number {
  // musl's loader also answers to this name.
  const libc = dlopen("libc.so.6", { memfd_create: { args: ["ptr", "u32"], returns: "i32" } });
  const descriptor = libc.symbols.memfd_create(Buffer.from("millrace\0"), MFD_CLOEXEC);
  if (descriptor < 0) throw new Error("memfd_create failed");
  return descriptor;
}
