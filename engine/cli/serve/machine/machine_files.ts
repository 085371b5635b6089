import { FIRST_SLOT } from "../../../core/config/machine_config.ts";
import type { HostAndPort } from "../../../core/config/member_config.ts";
import { DataDirectoryError, DiskFault, UsageError } from "../../../core/model/errors.ts";
import type { Disk } from "../../../io/disk.ts";
import { systemDisk } from "../../../io/system/disk_system.ts";
import { readMemberState } from "../../../node/member_state_file.ts";
import { furtherSlots, slotDirectory } from "../../../storage/directory/machine_directory.ts";
import { META_PROPERTIES_FILE } from "../../../storage/directory/meta_properties.ts";
import { BROKERS_DIRECTORY, MEMBER_STATE_FILE, METADATA_LOG_DIRECTORY } from "../../../storage/log/directory_names.ts";
import { metaOf } from "../../../tools/shell/node_directory.ts";
import { machineFaultTexts } from "../../data/strange_slots.ts";
import { emptySlot, removeIfEmpty } from "./slot_deletion.ts";

const SPREAD_FILE = "spread-pending";
const REMOVED_FILE = /^(\d+)\.removed$/;

/**
 * MachineFiles: the directories of a machine's further brokers, and the marker files by which a supervisor resumes
 * what a crash has interrupted.
 *
 *   millrace.brokers/spread-pending   the count has changed, and the replicas may not be in place yet
 *   millrace.brokers/3.removed        the cluster has removed broker 3, whose directories have the IDs in this file
 *
 * Errors: DiskFault.
 */
export class MachineFiles {
  readonly #disk: Disk = systemDisk({ readOnly: false });
  /** The first has the metadata log and the markers. */
  readonly #dirs: readonly [string, ...string[]];
  readonly #folder: string;

  constructor(dirs: readonly [string, ...string[]]) {
    this.#dirs = dirs;
    this.#folder = `${dirs[0]}/${BROKERS_DIRECTORY}`;
  }

  /** The further brokers that have data, in ascending order. */
  slots(): number[] {
    const all = new Set(this.#dirs.flatMap((dir) => furtherSlots(this.#disk, dir)));
    return [...all].filter((slot) => !this.#isRemoved(slot)).sort((one, other) => one - other);
  }

  /** False if the slot has only somebody else's files. */
  hasBroker(slot: number): boolean {
    const names = [META_PROPERTIES_FILE, MEMBER_STATE_FILE, METADATA_LOG_DIRECTORY];
    const isUsed = (dir: string): boolean => names.some((name) => this.#disk.exists(`${dir}/${name}`));
    return unlessDamaged(() => this.dirsOf(slot).some(isUsed)) ?? true;
  }

  dirsOf(slot: number): string[] {
    return this.#dirs.map((dir) => slotDirectory(dir, slot));
  }

  /** Throws UsageError if these further brokers must not run beside the first. */
  refuseFaults(slots: readonly number[]): void {
    const brokers = [FIRST_SLOT, ...slots].map((slot) => this.dirsOf(slot));
    const [fault] = machineFaultTexts(this.#disk, brokers);
    if (fault !== undefined) throw new UsageError(fault);
  }

  /** Null if the slot is empty or unreadable. */
  nodeIdOf(slot: number): number | null {
    return unlessDamaged(() => metaOf(slotDirectory(this.#dirs[0], slot)))?.nodeId ?? null;
  }

  /** Of the further brokers. Null if a disk has failed. */
  readableNodeIds(): number[] | null {
    return unlessDamaged(() => this.slots().flatMap((slot) => this.nodeIdOf(slot) ?? []));
  }

  /** Whether the broker knew a controller at this address when it last started. */
  remembers(slot: number, { host, port }: HostAndPort): boolean {
    const state = unlessDamaged(() => readMemberState(this.#disk, slotDirectory(this.#dirs[0], slot)));
    return state?.servers.some((server) => server.host === host && server.port === port) === true;
  }

  get hasRemovals(): boolean {
    return this.#markedSlots().length > 0;
  }

  get isSpreadPending(): boolean {
    return this.#disk.exists(`${this.#folder}/${SPREAD_FILE}`);
  }

  beginSpread(): void {
    if (!this.#disk.isDirectory(this.#folder)) this.#disk.makeDirectory(this.#folder);
    this.#disk.syncDirectory(this.#dirs[0]);
    this.#mark(SPREAD_FILE);
  }

  endSpread(): void {
    this.#unmark(SPREAD_FILE);
  }

  /** The caller has seen that the cluster assigns nothing to this broker, and has unregistered it. */
  remove(slot: number): void {
    const ids = this.#dirs.flatMap((dir) => metaOf(slotDirectory(dir, slot))?.directoryId ?? []);
    this.#mark(`${slot}.removed`, ids.join("\n"));
  }

  /**
   * Finishes removals. Without further brokers, it leaves the directories as a single broker has them.
   * The caller's first broker holds the lock. Returns a warning for each directory that could not be emptied.
   */
  tidy(): string[] {
    const warnings: string[] = [];
    for (const slot of this.#markedSlots()) {
      const left = this.#isRemoved(slot) ? this.#dirs.flatMap((dir) => emptySlot(this.#disk, dir, slot) ?? []) : [];
      if (left.length === 0) this.#unmark(`${slot}.removed`);
      warnings.push(...left);
    }
    if (this.slots().length > 0) return warnings;
    this.endSpread();
    for (const dir of this.#dirs) removeIfEmpty(`${dir}/${BROKERS_DIRECTORY}`);
    return warnings;
  }

  #markedSlots(): number[] {
    if (!this.#disk.isDirectory(this.#folder)) return [];
    return this.#disk.list(this.#folder).flatMap((name) => REMOVED_FILE.exec(name)?.slice(1).map(Number) ?? []);
  }

  /** A marker says nothing about another disk that is mounted in the slot later. */
  #isRemoved(slot: number): boolean {
    const marker = this.#disk.readAll(`${this.#folder}/${slot}.removed`);
    if (marker === null) return false;
    const ids = new TextDecoder().decode(marker).split("\n");
    const isNamed = (dir: string): boolean => {
      const meta = metaOf(slotDirectory(dir, slot));
      return meta === null || (meta.directoryId !== null && ids.includes(meta.directoryId));
    };
    return unlessDamaged(() => this.#dirs.every(isNamed)) === true;
  }

  #mark(name: string, text = ""): void {
    this.#disk.replaceFile(`${this.#folder}/${name}`, new TextEncoder().encode(text));
  }

  #unmark(name: string): void {
    if (this.#disk.remove(`${this.#folder}/${name}`)) this.#disk.syncDirectory(this.#folder);
  }
}

/** The broker reports the damage when it starts. */
function unlessDamaged<Value>(read: () => Value): Value | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof DataDirectoryError || error instanceof DiskFault) return null;
    throw error;
  }
}
