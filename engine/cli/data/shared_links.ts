/**
 * A copy of a data directory has the original's symbolic links, and so would write to the original's brokers and
 * partitions on other disks. So a directory with links notes which directory it is, and a copy's note is wrong.
 */
import { existsSync, readFileSync, readdirSync, realpathSync, rmSync, statSync } from "node:fs";
import { UsageError } from "../../core/model/errors.ts";
import { isInside } from "../../io/system/local_paths.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { BROKERS_DIRECTORY, LINKS_FILE } from "../../storage/log/directory_names.ts";
import { systemReason } from "../../tools/shell/system_reason.ts";

interface LinksNote {
  readonly path: string;
  /** Of meta.properties. Unlike a device number, it survives a reboot. */
  readonly inode: string;
  /** The identities of the linked directories. */
  readonly targets: readonly string[];
}

/** For the process that holds the lock. A failure only warns: a full disk must not prevent a start. */
export function noteLinks(dir: string, warn: (text: string) => void): void {
  const [path, targets] = [`${dir}/${LINKS_FILE}`, outwardLinks(dir).map((name) => identityOf(`${dir}/${name}`))];
  if (targets.length === 0) return void attempt(() => rmSync(path));
  const text = JSON.stringify({ path: realpathSync(dir), inode: inodeOf(dir), targets });
  if (text === JSON.stringify(readNote(dir))) return;
  try {
    systemDisk({ readOnly: false }).replaceFile(path, Buffer.from(text));
  } catch (error) {
    warn(`${path} cannot be written: ${systemReason(error)}`);
  }
}

/** One text for each link that `dir`, as a copy, shares with its original. A renamed directory is no copy. */
export function sharedLinkTexts(dir: string): string[] {
  const note = readNote(dir);
  if (note === null) return [];
  const isCopied = (inodeOf(dir) ?? note.inode) !== note.inode;
  const isOriginalElsewhere = existsSync(note.path) && !isSameDirectory(note.path, dir);
  const isShared = (name: string): boolean =>
    (isCopied && note.targets.includes(identityOf(`${dir}/${name}`))) ||
    (isOriginalElsewhere && isSameDirectory(`${note.path}/${name}`, `${dir}/${name}`));
  return outwardLinks(dir)
    .filter(isShared)
    .map((name) => {
      const finding = `${dir} is a copy, and its ${name} leads to the original's ${realpathSync(`${dir}/${name}`)}`;
      const ifMoved = `Only if the original is gone for good, delete ${dir}/${LINKS_FILE}`;
      return `${finding}: replace the link with a copy of that directory. ${ifMoved}`;
    });
}

/** Before anything is written to `dir`. Throws UsageError. */
export function refuseSharedLinks(dir: string): void {
  const [shared] = sharedLinkTexts(dir);
  if (shared !== undefined) throw new UsageError(shared);
}

/** Relative to `dir`. */
function outwardLinks(dir: string): string[] {
  const linksIn = (folder: string): string[] =>
    (attempt(() => readdirSync(`${dir}/${folder}`, { withFileTypes: true })) ?? [])
      .filter((entry) => entry.isSymbolicLink())
      .map(({ name }) => folder + name);
  const leadsOut = (path: string): boolean =>
    attempt(() => statSync(path).isDirectory() && !isInside(realpathSync(path), realpathSync(dir))) === true;
  return [...linksIn(""), ...linksIn(`${BROKERS_DIRECTORY}/`)].filter((name) => leadsOut(`${dir}/${name}`)).sort();
}

function readNote(dir: string): LinksNote | null {
  const note = attempt(() => JSON.parse(readFileSync(`${dir}/${LINKS_FILE}`, "utf8")) as LinksNote | null);
  return typeof note?.path === "string" && Array.isArray(note.targets) ? note : null;
}

function inodeOf(dir: string): string | null {
  return attempt(() => String(statSync(`${dir}/${META_PROPERTIES_FILE}`, { bigint: true }).ino));
}

/** The top directories of all volumes of one kind have the same inode. */
function identityOf(dir: string): string {
  const { birthtimeNs, ino } = statSync(dir, { bigint: true });
  return `${ino} ${birthtimeNs}`;
}

function isSameDirectory(one: string, other: string): boolean {
  const [first, second] = [one, other].map((path) => attempt(() => statSync(path, { bigint: true })));
  return Boolean(first && second && first.dev === second.dev && first.ino === second.ino);
}

/** Whoever opens the directory reports what cannot be read. */
function attempt<Result>(work: () => Result): Result | null {
  try {
    return work();
  } catch {
    return null;
  }
}
