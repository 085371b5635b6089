import { readdirSync, readlinkSync, realpathSync } from "node:fs";

const DESCRIPTORS = "/proc/self/fd";

/** Whether any thread of this process has the file open. Returns false if that cannot be determined. */
export function isOpenInThisProcess(path: string): boolean {
  try {
    const wanted = realpathSync(path);
    return readdirSync(DESCRIPTORS).some((descriptor) => targetOf(descriptor) === wanted);
  } catch {
    return false;
  }
}

/** Returns null for a descriptor that has since been closed, such as the one used to list the directory. */
function targetOf(descriptor: string): string | null {
  try {
    return readlinkSync(`${DESCRIPTORS}/${descriptor}`);
  } catch {
    return null;
  }
}
