import { DiskFault } from "../core/model/errors.ts";
import type { DiskFile, Soon } from "./disk.ts";
import { attempt } from "./file_steps.ts";

const UNSUPPORTED: ReadonlySet<string> = new Set(["EOPNOTSUPP", "ENOTSUP", "ENOSYS", "EINVAL"]);

/** Like `allocateSoon`, but does nothing on a file system that cannot reserve blocks. */
export function reserveBlocks(file: DiskFile, position: number, length: number): Soon<void> {
  return attempt(
    () => file.allocateSoon(position, length),
    (error) => {
      if (!(error instanceof DiskFault && UNSUPPORTED.has(error.systemCode))) throw error;
    },
  );
}
