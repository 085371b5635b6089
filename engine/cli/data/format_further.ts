/** `millrace format --ignore-formatted DIR...`: new disks for a node that need not have a properties file. */
import { resolve } from "node:path";
import { UsageError } from "../../core/model/errors.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { inspectDirectory } from "../../storage/directory/directory_state.ts";
import type { Flags, Terminal } from "../../tools/shell/command.ts";
import { ensureFormatted, metaOf } from "../../tools/shell/node_directory.ts";

/** The first directory supplies the ids of the cluster and the node. Throws UsageError, DataDirectoryError. */
export function formatFurtherDirectories(flags: Flags, named: readonly string[], terminal: Terminal): void {
  const given = Object.keys(flags.values).filter((name) => flags.has(name));
  if (given.join() !== "ignore-formatted") {
    throw new UsageError("directories go with --ignore-formatted alone: to format a new node, give --config instead");
  }
  const [first = "", ...others] = named.map((dir) => resolve(dir));
  const { clusterId = null, nodeId = null } = metaOf(first) ?? {};
  if (clusterId === null || nodeId === null) {
    throw new UsageError(`${first} is not formatted: name a formatted data directory of the node first`);
  }
  const disk = systemDisk({ readOnly: true });
  const isNew = (dir: string): boolean =>
    !disk.exists(dir) || inspectDirectory(disk, dir, { clusterId, nodeId }).meta === null;
  const unformatted = others.filter(isNew);
  ensureFormatted([first, ...unformatted], { clusterId, nodeId });
  for (const dir of [first, ...others]) {
    const done = `formatted ${dir} for node ${nodeId} of cluster ${clusterId}`;
    terminal.out(`${unformatted.includes(dir) ? done : `${dir} is formatted already`}\n`);
  }
}
