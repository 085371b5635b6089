/** `--bootstrap-server` with a target of the library: a URL, or a data directory that programs share. */
import { existsSync } from "node:fs";
import { UsageError } from "../../core/model/errors.ts";
import { isServerUrl, serverOf } from "../../embed/database/remote/server_url.ts";
import { SharedDirectory } from "../../embed/database/remote/shared_directory.ts";
import type { Server } from "../../embed/database/remote/remote_backend.ts";
import { systemMachine } from "../../embed/machine.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";

/** An owner that has just taken the lock serves after it has recovered the directory. */
const OWNER_MS_MAX = 10_000;

/** If no program owns the directory, the command does until `work` ends. It never creates one. */
export async function withTarget<Result>(target: string, work: (server: Server) => Promise<Result>): Promise<Result> {
  if (isServerUrl(target)) return work(serverOf(target, {}));
  if (!existsSync(`${target}/${META_PROPERTIES_FILE}`)) {
    throw new UsageError(
      `--bootstrap-server ${target} is no data directory: give the path that the program connects to`,
    );
  }
  const directory = new SharedDirectory(target, systemMachine(undefined));
  try {
    await keepingAlive(directory.untilServed(OWNER_MS_MAX, undefined));
    return await work(directory.server);
  } finally {
    await keepingAlive(directory.release());
  }
}
