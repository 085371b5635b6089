import { readdirSync, readlinkSync, realpathSync } from "node:fs";

/** What a process has open: paths, and names such as `socket:[7]`. Throws if its descriptors cannot be listed. */
export function descriptorTargets(pid: number | "self"): string[] {
  const folder = `/proc/${pid}/fd`;
  return readdirSync(folder).flatMap((descriptor) => targetOf(`${folder}/${descriptor}`) ?? []);
}

/** Whether any thread of this process has the file open. Returns false if that cannot be determined. */
export function isOpenInThisProcess(path: string): boolean {
  try {
    return descriptorTargets("self").includes(realpathSync(path));
  } catch {
    return false;
  }
}

/** Returns null for a descriptor that has since been closed, such as the one used to list the directory. */
function targetOf(link: string): string | null {
  try {
    return readlinkSync(link);
  } catch {
    return null;
  }
}
