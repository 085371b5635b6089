/** `--bootstrap-server ./data`: a data directory that programs share through `connect`. */
import { existsSync } from "node:fs";
import { UsageError } from "../../core/model/errors.ts";
import { SharedDirectory } from "../../embed/database/remote/shared_directory.ts";
import type { Server } from "../../embed/database/remote/remote_backend.ts";
import { systemMachine } from "../../embed/machine.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";

/** An owner that has just taken the lock serves after it has recovered the directory. */
const OWNER_MS_MAX = 10_000;

/** If no program owns the directory, the command does until `work` ends. It never creates one. */
export async function withDirectory<Result>(dir: string, work: (server: Server) => Promise<Result>): Promise<Result> {
  if (!existsSync(`${dir}/${META_PROPERTIES_FILE}`)) {
    throw new UsageError(`--bootstrap-server ${dir} is no data directory: give the path that the program connects to`);
  }
  const directory = new SharedDirectory(dir, systemMachine(undefined));
  try {
    await directory.untilServed(OWNER_MS_MAX, undefined);
    return await work(directory.server);
  } finally {
    await directory.release();
  }
}
