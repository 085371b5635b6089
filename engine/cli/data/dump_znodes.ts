/** `millrace dump --znodes`: JSON for the tree, and for the records of its files. No password is printed. */
import { DataDirectoryError, UsageError } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { ZNODE_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { decodeEntry } from "../../zookeeper/quorum/entries.ts";
import { decodeRecord } from "../../zookeeper/quorum/snapshot_records.ts";
import { readZnodes } from "../../zookeeper/stored_znodes.ts";
import { CONTAINER, childCount } from "../../zookeeper/tree/znode.ts";
import type { Znode } from "../../zookeeper/tree/znode.ts";
import { JuteReader } from "../../zookeeper/wire/jute.ts";
import { readWrite } from "../../zookeeper/wire/requests.ts";

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Yields a line per znode, parents first. `dir` is a data directory, ZooKeeper's dataDir or the znode log folder. */
export function* treeLines(disk: Disk, dir: string): Generator<string> {
  const folder = [`${dir}/${ZNODE_LOG_DIRECTORY}`, `${dir}/millrace/${ZNODE_LOG_DIRECTORY}`, dir].find(
    (path) => path.endsWith(`/${ZNODE_LOG_DIRECTORY}`) && disk.isDirectory(path),
  );
  if (folder === undefined) throw new UsageError(`${dir} holds no znodes: name a node's data directory`);
  const { loss, state } = readZnodes(disk, folder);
  for (const node of state.tree.frozen()) yield json({ ...fieldsOf(node), numChildren: childCount(node) });
  if (loss !== null) throw new DataDirectoryError("DAMAGED", `this tree lacks writes: ${loss}`);
}

export function entryText(value: Uint8Array): string {
  const entry = decodeEntry(value);
  if (entry.kind !== "request") return json(entry);
  const reader = new JuteReader(entry.bytes);
  const { identities, session } = entry;
  return json({ ...readWrite(reader.int(), reader), session, identities });
}

export function snapshotRecordText(value: Uint8Array): string {
  const record = decodeRecord(value);
  return json("path" in record ? fieldsOf(record) : { session: record.id, timeoutMs: record.timeoutMs });
}

function fieldsOf(node: Znode): object {
  const { acl, aversion, ctime, czxid, data, mtime, mzxid, owner, path, pzxid, ttlMs, version } = node;
  const expiry = ttlMs === CONTAINER ? { container: true } : ttlMs === 0 ? {} : { ttlMs };
  const stat = { czxid, mzxid, pzxid, ctime, mtime, version, aversion, ephemeralOwner: owner };
  return { path, data, acl, ...stat, ...expiry };
}

/** Prints bytes as text if they are valid UTF-8, and as `{"base64": ...}` otherwise. */
function json(value: object): string {
  return JSON.stringify(value, (key, field: unknown) => {
    if (key === "password") return undefined;
    if (!(field instanceof Uint8Array)) return field;
    try {
      return UTF8.decode(field);
    } catch {
      return { base64: field.toBase64() };
    }
  });
}
