/**
 * Tells whether a machine's directories are of one age. A broker whose directory was set back would serve its
 * partitions without the newer records, and nothing else on the machine knows that they existed.
 *
 * Each directory has a note with its own stamp, and the stamps that it has seen in the others, by directory ID.
 * Invariant: a stamp only rises, and is durable before another directory records it. So neither a crash, nor a failed
 * or unmounted disk, nor a wrong clock makes a directory look older than it is.
 */
import { open, readFile, rename } from "node:fs/promises";
import { FILE_MODE } from "../../../native/file_modes.ts";
import { shellWords } from "../../core/base/shell_words.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { within } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../../storage/directory/meta_properties.ts";
import { AGE_FILE } from "../../storage/log/directory_names.ts";

/** A disk that hangs must not delay the start or the stop of the other brokers. */
const WRITE_MS_MAX = 2_000;

interface AgeNote {
  /** A time in milliseconds, so that two copies that have both run have different stamps. */
  readonly stamp: number;
  readonly seen: Readonly<Record<string, number>>;
}

const NO_NOTE: AgeNote = { stamp: 0, seen: {} };

/** One text for each of a machine's directories that was set back. The machine may be running. */
export function outdatedTexts(disk: Disk, brokers: readonly (readonly string[])[]): string[] {
  const dirs = brokers.flat();
  const noteIn = (dir: string): AgeNote | null => parseNote(disk.readAll(`${dir}/${AGE_FILE}`));
  const witnesses = dirs.map((dir) => ({ dir, seen: unlessFaulty(() => noteIn(dir))?.seen ?? {} }));
  return dirs.flatMap((dir) => {
    const id = unlessFaulty(() => directoryIdIn(disk.readAll(`${dir}/${META_PROPERTIES_FILE}`)));
    // Read again, after the witnesses, because a supervisor may have raised both meanwhile.
    const own = unlessFaulty(() => noteIn(dir));
    if (id === null || own === null) return [];
    const witness = witnesses.find(({ seen }) => (seen[id] ?? 0) > own.stamp);
    if (witness === undefined) return [];
    const time = new Date(witness.seen[id]!).toISOString();
    const finding = `${dir} is older than ${witness.dir}, which ran with it at ${time}, and may lack records`;
    const advice = "put its newest state back, or restore all of the machine from one backup";
    const command = `millrace recover --accept-loss ${shellWords(brokers[0]!)}`;
    return `${finding}: ${advice}. To give those records up, run \`${command}\``;
  });
}

/** Takes the directories as they are. The machine is stopped. Throws DiskFault. */
export function forgetAges(disk: Disk, dirs: readonly string[]): void {
  for (const dir of dirs) {
    // The stamp stays, for a directory that is not mounted now.
    const { stamp } = parseNote(disk.readAll(`${dir}/${AGE_FILE}`)) ?? NO_NOTE;
    disk.replaceFile(`${dir}/${AGE_FILE}`, Buffer.from(JSON.stringify({ stamp, seen: {} })));
  }
}

/** AgeStamps: writes the notes, off the event loop. Owner: a supervisor. Errors: none; a failed disk is left out. */
export class AgeStamps {
  readonly #clock: Clock;
  /** The directories with a write under way. */
  readonly #busy = new Set<string>();
  #rounds: Promise<void> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `dirs` are those of brokers that serve, which `outdatedTexts` has passed. */
  advance(dirs: readonly string[]): Promise<void> {
    return (this.#rounds = this.#rounds.then(() => this.#round(dirs)));
  }

  async #round(dirs: readonly string[]): Promise<void> {
    const nowMs = Math.floor(this.#clock.wallMs());
    const raise = ({ seen, stamp }: AgeNote): AgeNote => ({ stamp: Math.max(stamp + 1, nowMs), seen });
    const raised = await Promise.all(dirs.map((dir) => this.#update(dir, raise)));
    const stamps = Object.fromEntries(raised.filter((each) => each !== null));
    const record = ({ seen, stamp }: AgeNote): AgeNote => ({ stamp, seen: { ...seen, ...stamps } });
    await Promise.all(dirs.filter((_, at) => raised[at] !== null).map((dir) => this.#update(dir, record)));
  }

  async #update(dir: string, change: (note: AgeNote) => AgeNote): Promise<[id: string, stamp: number] | null> {
    if (this.#busy.has(dir)) return null;
    this.#busy.add(dir);
    const updated = updateNote(dir, change).finally(() => this.#busy.delete(dir));
    return within(this.#clock, WRITE_MS_MAX, updated, () => null).catch(() => null);
  }
}

async function updateNote(dir: string, change: (note: AgeNote) => AgeNote): Promise<[string, number] | null> {
  const id = directoryIdIn(await readFile(`${dir}/${META_PROPERTIES_FILE}`));
  if (id === null) return null;
  const path = `${dir}/${AGE_FILE}`;
  const before = await readFile(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return null;
    throw error;
  });
  const note = change(parseNote(before) ?? NO_NOTE);
  {
    await using file = await open(`${path}.tmp`, "w", FILE_MODE);
    await file.writeFile(JSON.stringify(note));
    await file.sync();
  }
  await rename(`${path}.tmp`, path);
  await using folder = await open(dir);
  await folder.sync();
  return [id, note.stamp];
}

function directoryIdIn(bytes: Uint8Array | null): string | null {
  const meta = bytes && parseMetaProperties(bytes);
  return meta?.ok ? meta.value.directoryId : null;
}

/** A directory without a note is from before the first stamp, or restored. A damaged note, as null, proves nothing. */
function parseNote(bytes: Uint8Array | null): AgeNote | null {
  if (bytes === null) return NO_NOTE;
  try {
    const { seen, stamp } = JSON.parse(new TextDecoder().decode(bytes)) as AgeNote;
    const isTime = (ms: number): boolean => Number.isInteger(ms) && !Number.isNaN(new Date(ms).getTime());
    return [stamp, ...Object.values(seen)].every(isTime) ? { stamp, seen } : null;
  } catch {
    return null;
  }
}

function unlessFaulty<Value>(read: () => Value): Value | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof DiskFault) return null;
    throw error;
  }
}
