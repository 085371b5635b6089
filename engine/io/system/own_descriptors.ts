import { readdirSync, readlinkSync, realpathSync } from "node:fs";

const DESCRIPTORS = "/proc/self/fd";

/** Whether this process has the file open, in whichever thread. False where the system does not tell. */
export function isOpenInThisProcess(path: string): boolean {
  try {
    const wanted = realpathSync(path);
    return readdirSync(DESCRIPTORS).some((descriptor) => targetOf(descriptor) === wanted);
  } catch {
    return false;
  }
}

/** Null: closed in the meantime, such as the one that lists the folder. */
function targetOf(descriptor: string): string | null {
  try {
    return readlinkSync(`${DESCRIPTORS}/${descriptor}`);
  } catch {
    return null;
  }
}
