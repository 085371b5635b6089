import type { Acl, OperationSet } from "../model/acl.ts";
import { PatternType, Permission, WILDCARD, coveredBy } from "../model/acl.ts";
import { lengthBit } from "./pattern_table.ts";
import type { PatternTable } from "./pattern_table.ts";
import type { StoredAcl } from "./preserved.ts";

/** What ACLs say together: allowed operations in the low half, denied in the high. 0: no ACL fits. */
export type Verdict = number;

const DENIED_SHIFT = 16;
/** No operation has this bit: it marks an ACL that covers none. */
const FITS = 1 << DENIED_SHIFT;

export function deniedBy(verdict: Verdict): OperationSet {
  return verdict >>> DENIED_SHIFT;
}

/** A denial wins. */
export function allowedBy(verdict: Verdict): OperationSet {
  return verdict & (FITS - 1) & ~deniedBy(verdict);
}

/** Where the verdicts of all Grants of an index are. */
export interface PatternTables {
  readonly literal: PatternTable;
  readonly prefixed: PatternTable;
}

/** The ACLs for one type of resource that hold for one principal, at one host or at all. */
export class Grants {
  /** In those for all hosts: what is said to single ones besides. Null for most. */
  hosts: Map<string, Grants> | null = null;
  readonly #tables: PatternTables;
  readonly #id: number;
  #ofEveryName: Verdict = 0;
  /** Also of prefixes that are gone. */
  #prefixLengths = 0;
  readonly #byPattern = new Map<string, StoredAcl[]>();

  /** No others in `tables` have this `id`. */
  constructor(tables: PatternTables, id: number) {
    this.#tables = tables;
    this.#id = id;
  }

  get isEmpty(): boolean {
    return this.#byPattern.size === 0 && (this.hosts?.size ?? 0) === 0;
  }

  get acls(): StoredAcl[] {
    return [...this.#byPattern.values()].flat();
  }

  /** About the resource of this name. */
  about(name: string): Verdict {
    return this.#tables.literal.get(this.#id, name) | this.aboutAllThatBegin(name);
  }

  aboutAllThatBegin(start: string): Verdict {
    if (this.#prefixLengths === 0) return this.#ofEveryName;
    return this.#ofEveryName | this.#tables.prefixed.ofStarts(this.#id, start, this.#prefixLengths);
  }

  add(acl: StoredAcl): void {
    const same = this.#byPattern.get(patternOf(acl)) ?? [];
    same.push(acl);
    this.#byPattern.set(patternOf(acl), same);
    this.#note(acl, this.#tableOf(acl).get(this.#id, acl.resourceName) | verdictOf(acl));
  }

  remove(acl: StoredAcl): void {
    const left = (this.#byPattern.get(patternOf(acl)) ?? []).filter(({ id }) => id !== acl.id);
    if (left.length === 0) this.#byPattern.delete(patternOf(acl));
    else this.#byPattern.set(patternOf(acl), left);
    this.#note(acl, left.reduce((verdict, other) => verdict | verdictOf(other), 0));
  }

  #note(pattern: Acl, verdict: Verdict): void {
    const name = pattern.resourceName;
    this.#tableOf(pattern).set(this.#id, name, verdict);
    if (isPrefixed(pattern)) this.#prefixLengths |= lengthBit(name.length);
    else if (name === WILDCARD) this.#ofEveryName = verdict;
  }

  #tableOf(acl: Acl): PatternTable {
    return isPrefixed(acl) ? this.#tables.prefixed : this.#tables.literal;
  }
}

/** Else literal: no other pattern can be created. */
export function isPrefixed({ patternType }: Acl): boolean {
  return patternType === PatternType.PREFIXED;
}

function patternOf(acl: Acl): string {
  return `${isPrefixed(acl)} ${acl.resourceName}`;
}

function verdictOf({ operation, permissionType }: Acl): Verdict {
  const covered = coveredBy(operation, permissionType);
  // What is neither ALLOW nor DENY is of a later release: a rule that is not understood opens nothing.
  return FITS | (permissionType === Permission.ALLOW ? covered : covered << DENIED_SHIFT);
}
