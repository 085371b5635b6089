import { assert } from "../../core/base/assert.ts";
import { SetMap } from "../../core/base/set_map.ts";
import { weightOf } from "../../core/base/weight.ts";
import type { Cancel } from "../../io/clock.ts";
import type { StateMemory } from "../../io/state_memory.ts";
import type { RecordContext, StateMachine, StateRecord } from "../../server/coordinators/runtime/state_machine.ts";
import { ContentIndex } from "./content_index.ts";
import { RESERVATION_SUBJECT } from "./id_reservation.ts";
import { DEFAULT_LEVEL, DEFAULT_MODE, isInContext } from "./model.ts";
import type { Change, Level, Mode, SubjectConfig, SubjectVersion } from "./model.ts";
import { isTombstone, keyOf, readRecord, valueOf } from "./records.ts";
import { GuidIndex } from "./guid.ts";

export interface StoredVersion extends SubjectVersion {
  /** Of the record in `_schemas`. */
  readonly offset: number;
}

/** What the topic holds that this registry does not serve. */
export interface SkippedRecords {
  readonly unreadableOffsets: number[];
  readonly contexts: Set<string>;
  readonly keyTypes: Set<string>;
}

const NO_VERSIONS: readonly StoredVersion[] = [];
const SKIPPED_MAX = 10;
/** A version's entries in the indexes. */
const INDEXED_BYTES = 1_900;
const SETTING_BYTES = 100;
const decoder = new TextDecoder();

/**
 * RegistryState: the subjects, schemas and settings that a replay of `_schemas` gives. It parses no schema, so that
 * loading stays fast.
 *
 * Invariants: `highestId` never decreases, and covers every id in the records replayed so far. The indexes hold exactly
 * the versions of the subjects.
 *
 * Owner: one shard of the coordinator runtime. Errors: none; unreadable records are noted in `skipped`.
 */
export class RegistryState implements StateMachine {
  readonly skipped: SkippedRecords = { unreadableOffsets: [], contexts: new Set(), keyTypes: new Set() };
  readonly guids = new GuidIndex<StoredVersion>();
  readonly contents = new ContentIndex<StoredVersion>();
  isUnloaded = false;
  /** Each list is in ascending order and never empty. */
  readonly #subjects = new Map<string, StoredVersion[]>();
  readonly #byId = new SetMap<number, StoredVersion>();
  readonly #referrers = new SetMap<string, StoredVersion>();
  readonly #configs = new Map<string | null, SubjectConfig>();
  readonly #modes = new Map<string | null, Mode>();
  /** Other registries' spellings of a key. Without a tombstone for each, compaction would bring a value back. */
  readonly #otherKeys = new SetMap<string, string>();
  readonly #onLoaded: () => void;
  readonly #memory: StateMemory | null;
  #untrack: Cancel | undefined;
  #highestId = 0;
  #reservedId = 0;
  #bytes = 0;

  constructor(onLoaded: () => void = () => {}, memory: StateMemory | null = null) {
    this.#onLoaded = onLoaded;
    this.#memory = memory;
  }

  get highestId(): number {
    return this.#highestId;
  }

  /** The id of the placeholder in id_reservation.ts, or 0. */
  get reservedId(): number {
    return this.#reservedId;
  }

  /** An estimate of the memory. */
  get bytes(): number {
    return this.#bytes;
  }

  /** What the changes would add to `bytes`. One that replaces something counts as nothing. */
  addedBytes(changes: readonly Change[]): number {
    return changes.reduce((sum, change) => {
      if (change.kind === "version") {
        const { subject, version } = change.value;
        const isNew = subject !== RESERVATION_SUBJECT && this.version(subject, version) === undefined;
        return sum + (isNew ? versionBytes(change.value) : 0);
      }
      if (change.kind !== "config" && change.kind !== "mode") return sum;
      const isNew =
        change.subject !== null && !(change.kind === "mode" ? this.#modes : this.#configs).has(change.subject);
      return sum + (isNew ? settingBytes(change.subject, change.value) : 0);
    }, 0);
  }

  subjects(): Iterable<string> {
    return this.#subjects.keys();
  }

  *allVersions(): Iterable<StoredVersion> {
    for (const versions of this.#subjects.values()) yield* versions;
  }

  /** In ascending order. The result is a copy. */
  versions(subject: string, withDeleted: boolean): StoredVersion[] {
    return (this.#subjects.get(subject) ?? NO_VERSIONS).filter(({ deleted }) => withDeleted || !deleted);
  }

  latest(subject: string, withDeleted: boolean): StoredVersion | undefined {
    return this.#subjects.get(subject)?.findLast(({ deleted }) => withDeleted || !deleted);
  }

  /** Also finds a soft-deleted version. */
  version(subject: string, version: number): StoredVersion | undefined {
    const versions = this.#subjects.get(subject) ?? NO_VERSIONS;
    const found = versions[placeOf(versions, version)];
    return found?.version === version ? found : undefined;
  }

  withId(id: number): ReadonlySet<StoredVersion> {
    return this.#byId.get(id);
  }

  referrersOf({ subject, version }: SubjectVersion): ReadonlySet<StoredVersion> {
    return this.#referrers.get(`${version} ${subject}`);
  }

  ownConfig(subject: string | null): SubjectConfig | undefined {
    return this.#configs.get(subject);
  }

  config(subject: string | null): SubjectConfig & { readonly compatibilityLevel: Level } {
    return { compatibilityLevel: DEFAULT_LEVEL, ...this.#configs.get(null), ...this.#configs.get(subject) };
  }

  configs(): Iterable<readonly [string | null, SubjectConfig]> {
    return this.#configs;
  }

  subjectsWithMode(): Iterable<string | null> {
    return this.#modes.keys();
  }

  ownMode(subject: string | null): Mode | undefined {
    return this.#modes.get(subject);
  }

  mode(subject: string | null): Mode {
    const global = this.#modes.get(null) ?? DEFAULT_MODE;
    return global === "READONLY_OVERRIDE" ? global : (this.#modes.get(subject) ?? global);
  }

  recordsOf(changes: readonly Change[]): StateRecord[] {
    return changes.flatMap((change) => {
      const key = keyOf(change);
      const value = valueOf(change);
      const keys = value === null ? [...this.#otherKeys.get(key), key] : [key];
      return keys.map((each) => ({ key: Buffer.from(each), value: value === null ? null : Buffer.from(value) }));
    });
  }

  replay({ key, value }: StateRecord, { offset }: Pick<RecordContext, "offset">): void {
    const keyText = decoder.decode(key);
    const read = readRecord(keyText, value && decoder.decode(value));
    if (read.kind === "ignored") return this.#skip("keyTypes", read.unknownType);
    if (read.kind === "unreadable") {
      this.#highestId = Math.max(this.#highestId, read.id);
      if (this.skipped.unreadableOffsets.length < SKIPPED_MAX) this.skipped.unreadableOffsets.push(offset);
      return;
    }
    const ownKey = keyOf(read);
    if (ownKey !== keyText) this.#otherKeys[isTombstone(read) ? "delete" : "add"](ownKey, keyText);
    this.#apply(read, offset);
  }

  /** Like other registries, this one reads uncommitted records. */
  endTransaction(): void {}

  loaded(): void {
    this.#untrack = this.#memory?.track("schemas", () => this.#bytes);
    this.#onLoaded();
  }

  unloaded(): void {
    this.isUnloaded = true;
    this.#untrack?.();
  }

  #skip(kind: "contexts" | "keyTypes", name: string | undefined): void {
    if (name !== undefined && this.skipped[kind].size < SKIPPED_MAX) this.skipped[kind].add(name);
  }

  #apply(change: Change, offset: number): void {
    if ("subject" in change && change.subject !== null && isInContext(change.subject))
      return this.#skip("contexts", change.subject.split(":")[1]);
    switch (change.kind) {
      case "version":
        return this.#put({ ...change.value, offset });
      case "removeVersion":
        if (change.subject === RESERVATION_SUBJECT) this.#reservedId = 0;
        return this.#remove(change.subject, change.version);
      case "deleteSubject":
        for (const stored of this.versions(change.subject, false)) {
          if (stored.version <= change.version) this.#put({ ...stored, deleted: true });
        }
        return;
      case "config":
        return this.#set(this.#configs, change.subject, change.value);
      case "mode":
        return this.#set(this.#modes, change.subject, change.value);
    }
  }

  #set<Value>(settings: Map<string | null, Value>, subject: string | null, value: Value | null): void {
    this.#bytes += settingBytes(subject, value) - settingBytes(subject, settings.get(subject));
    if (value === null) settings.delete(subject);
    else settings.set(subject, value);
  }

  #put(stored: StoredVersion): void {
    const { id, subject, version } = stored;
    // Also a context's ids are skipped: its messages must not resolve to a new schema.
    this.#highestId = Math.max(this.#highestId, id);
    if (subject === RESERVATION_SUBJECT) return void (this.#reservedId = id);
    if (isInContext(subject)) return this.#skip("contexts", subject.split(":")[1]);
    const versions = this.#subjects.get(subject) ?? [];
    const at = placeOf(versions, version);
    const isReplacing = versions[at]?.version === version;
    if (isReplacing) this.#index("delete", versions[at]!);
    versions.splice(at, Number(isReplacing), stored);
    this.#subjects.set(subject, versions);
    this.#index("add", stored);
  }

  #remove(subject: string, version: number): void {
    const stored = this.version(subject, version);
    if (stored === undefined) return;
    const versions = this.#subjects.get(subject)!;
    versions.splice(placeOf(versions, version), 1);
    if (versions.length === 0) this.#subjects.delete(subject);
    this.#index("delete", stored);
  }

  #index(action: "add" | "delete", stored: StoredVersion): void {
    assert(this.withId(stored.id).has(stored) === (action === "delete"), "the id index has diverged", stored.id);
    assert(stored.id <= this.#highestId, "a stored id could be assigned again", stored.id);
    this.#byId[action](stored.id, stored);
    this.#bytes += action === "add" ? versionBytes(stored) : -versionBytes(stored);
    this.guids[action](stored);
    this.contents[action](stored);
    for (const { subject, version } of stored.references) this.#referrers[action](`${version} ${subject}`, stored);
  }
}

/** The index of the first version that is not below `version`. */
function placeOf(versions: readonly StoredVersion[], version: number): number {
  let low = 0;
  let high = versions.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (versions[middle]!.version < version) low = middle + 1;
    else high = middle;
  }
  return low;
}

function versionBytes(version: SubjectVersion): number {
  return INDEXED_BYTES + weightOf(version);
}

function settingBytes(subject: string | null, value: unknown): number {
  return value == null ? 0 : SETTING_BYTES + weightOf(subject) + weightOf(value);
}
