/**
 * A copy of a data directory has the original's symbolic links, and so would write to the original's brokers and
 * partitions on other disks. So a directory with links notes which directory it is, and a copy's note is wrong.
 */
import { existsSync, readFileSync, readdirSync, realpathSync, rmSync, statSync } from "node:fs";
import { DiskFault } from "../../core/model/errors.ts";
import { systemDisk } from "./disk_system.ts";
import { isInside } from "./local_paths.ts";

/** Names in a data directory. */
export interface LinkNames {
  readonly note: string;
  /** A file that is never replaced, so that its inode tells the directory from a copy. */
  readonly identity: string;
  /** A folder whose entries may be links too. */
  readonly nested: string;
}

interface LinksNote {
  readonly path: string;
  /** Of the identity file. Unlike a device number, it survives a reboot. */
  readonly inode: string;
  /** The identities of the linked directories. */
  readonly targets: readonly string[];
}

/** For the process that holds the lock. A failure only warns: a full disk must not prevent a start. */
export function writeLinksNote(dir: string, names: LinkNames, warn: (text: string) => void): void {
  const path = `${dir}/${names.note}`;
  const targets = outwardLinks(dir, names).map((name) => identityOf(`${dir}/${name}`));
  if (targets.length === 0) return void attempt(() => rmSync(path));
  const text = JSON.stringify({ path: realpathSync(dir), inode: inodeOf(dir, names), targets });
  if (text === JSON.stringify(readNote(dir, names))) return;
  try {
    systemDisk({ readOnly: false }).replaceFile(path, Buffer.from(text));
  } catch (error) {
    if (!(error instanceof DiskFault)) throw error;
    warn(`${path} cannot be written: ${error.systemCode}`);
  }
}

/** One text for each link that `dir`, as a copy, shares with its original. A renamed directory is no copy. */
export function describeSharedLinks(dir: string, names: LinkNames): string[] {
  const note = readNote(dir, names);
  if (note === null) return [];
  const isCopied = (inodeOf(dir, names) ?? note.inode) !== note.inode;
  const isOriginalElsewhere = existsSync(note.path) && !isSameDirectory(note.path, dir);
  const isShared = (name: string): boolean =>
    (isCopied && note.targets.includes(identityOf(`${dir}/${name}`))) ||
    (isOriginalElsewhere && isSameDirectory(`${note.path}/${name}`, `${dir}/${name}`));
  return outwardLinks(dir, names)
    .filter(isShared)
    .map((name) => {
      const finding = `${dir} is a copy, and its ${name} leads to the original's ${realpathSync(`${dir}/${name}`)}`;
      const ifMoved = `Only if the original is gone for good, delete ${dir}/${names.note}`;
      return `${finding}: replace the link with a copy of that directory. ${ifMoved}`;
    });
}

/** Relative to `dir`. */
function outwardLinks(dir: string, { nested }: LinkNames): string[] {
  const linksIn = (folder: string): string[] =>
    (attempt(() => readdirSync(`${dir}/${folder}`, { withFileTypes: true })) ?? [])
      .filter((entry) => entry.isSymbolicLink())
      .map(({ name }) => folder + name);
  const leadsOut = (path: string): boolean =>
    attempt(() => statSync(path).isDirectory() && !isInside(realpathSync(path), realpathSync(dir))) === true;
  return [...linksIn(""), ...linksIn(`${nested}/`)].filter((name) => leadsOut(`${dir}/${name}`)).sort();
}

function readNote(dir: string, names: LinkNames): LinksNote | null {
  const note = attempt(() => JSON.parse(readFileSync(`${dir}/${names.note}`, "utf8")) as LinksNote | null);
  return typeof note?.path === "string" && Array.isArray(note.targets) ? note : null;
}

function inodeOf(dir: string, { identity }: LinkNames): string | null {
  return attempt(() => String(statSync(`${dir}/${identity}`, { bigint: true }).ino));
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
