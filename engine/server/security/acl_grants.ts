import type { Acl, OperationSet } from "../../core/model/acl.ts";
import { PatternType, Permission, WILDCARD, coveredBy } from "../../core/model/acl.ts";
import { START, WHOLE, lengthBit } from "./pattern_table.ts";
import type { PatternKind, PatternTable } from "./pattern_table.ts";
import type { RangeMap } from "./range_map.ts";
import type { StoredAcl } from "../../cluster/metadata/preserved.ts";

/** The combined effect of ACLs: allowed operations in the low half, denied in the high. 0 means no ACL matches. */
export type Verdict = number;

const DENIED_SHIFT = 16;
/** No operation has this bit: it marks an ACL that covers none. */
const FITS = 1 << DENIED_SHIFT;

export function deniedBy(verdict: Verdict): OperationSet {
  return verdict >>> DENIED_SHIFT;
}

/** DENY overrides ALLOW. */
export function allowedBy(verdict: Verdict): OperationSet {
  return verdict & (FITS - 1) & ~deniedBy(verdict);
}

/** One principal's ACLs for one resource type, for one host, one CIDR range or all hosts. */
export class Grants {
  /** Additional host-specific ACLs. Only an all-hosts instance has them, and most have none. */
  hosts: Map<string, Grants> | null = null;
  /** Likewise for CIDR ranges. */
  ranges: RangeMap<Grants> | null = null;
  readonly #table: PatternTable;
  readonly #id: number;
  #ofEveryName: Verdict = 0;
  /** A bit mask of prefix lengths. Removing a prefix does not clear its bit. */
  #prefixLengths = 0;
  readonly #byPattern = new Map<string, StoredAcl[]>();

  /** `id` must be unique within `table`. */
  constructor(table: PatternTable, id: number) {
    this.#table = table;
    this.#id = id;
  }

  get isEmpty(): boolean {
    return this.#byPattern.size === 0 && (this.hosts?.size ?? 0) === 0 && (this.ranges?.size ?? 0) === 0;
  }

  hasSome(isWanted: (acl: StoredAcl) => boolean): boolean {
    for (const acls of this.#byPattern.values()) if (acls.some(isWanted)) return true;
    return false;
  }

  /** Returns the verdict for the named resource. */
  about(name: string): Verdict {
    return this.#ofEveryName | this.#table.covering(this.#id, name, WHOLE, this.#prefixLengths);
  }

  /** Returns the verdict that applies to every resource matching the pattern of `acl`. */
  aboutAllOf(acl: Acl): Verdict {
    const name = acl.resourceName;
    const kind = kindOf(acl);
    if (kind === WHOLE && name === WILDCARD) return this.#ofEveryName;
    return this.#ofEveryName | this.#table.covering(this.#id, name, kind, this.#prefixLengths);
  }

  add(acl: StoredAcl): void {
    const same = this.#byPattern.get(patternOf(acl)) ?? [];
    same.push(acl);
    this.#byPattern.set(patternOf(acl), same);
    this.#note(acl, this.#table.get(this.#id, acl.resourceName, kindOf(acl)) | verdictOf(acl));
  }

  remove(acl: StoredAcl): void {
    // Not by id: after a snapshot the same ACL is here twice for a moment, as two objects.
    const left = (this.#byPattern.get(patternOf(acl)) ?? []).filter((other) => other !== acl);
    if (left.length === 0) this.#byPattern.delete(patternOf(acl));
    else this.#byPattern.set(patternOf(acl), left);
    this.#note(
      acl,
      left.reduce((verdict, other) => verdict | verdictOf(other), 0),
    );
  }

  #note(pattern: Acl, verdict: Verdict): void {
    const name = pattern.resourceName;
    this.#table.set(this.#id, name, kindOf(pattern), verdict);
    if (kindOf(pattern) === START) this.#prefixLengths |= lengthBit(name.length);
    else if (name === WILDCARD) this.#ofEveryName = verdict;
  }
}

/** Only literal and prefixed patterns can be created. */
function kindOf({ patternType }: Acl): PatternKind {
  return patternType === PatternType.PREFIXED ? START : WHOLE;
}

function patternOf(acl: Acl): string {
  return `${kindOf(acl)} ${acl.resourceName}`;
}

function verdictOf({ operation, permissionType }: Acl): Verdict {
  const covered = coveredBy(operation, permissionType);
  // An unknown permission type, from a later release, is treated as DENY to fail closed.
  return FITS | (permissionType === Permission.ALLOW ? covered : covered << DENIED_SHIFT);
}
