import type { Acl, OperationSet } from "../../core/model/acl.ts";
import { PatternType, Permission, WILDCARD, coveredBy } from "../../core/model/acl.ts";
import { START, WHOLE, lengthBit } from "./pattern_table.ts";
import type { PatternKind, PatternTable } from "./pattern_table.ts";
import type { StoredAcl } from "../../cluster/metadata/preserved.ts";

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

/** The ACLs for one type of resource that hold for one principal, at one host or at all. */
export class Grants {
  /** In those for all hosts: what is said to single ones besides. Null for most. */
  hosts: Map<string, Grants> | null = null;
  readonly #table: PatternTable;
  readonly #id: number;
  #ofEveryName: Verdict = 0;
  /** Also of prefixes that are gone. */
  #prefixLengths = 0;
  readonly #byPattern = new Map<string, StoredAcl[]>();

  /** No others in `table` have this `id`. */
  constructor(table: PatternTable, id: number) {
    this.#table = table;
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
    return this.#ofEveryName | this.#table.covering(this.#id, name, WHOLE, this.#prefixLengths);
  }

  /** About every resource that the pattern of `acl` fits. */
  aboutAllOf(acl: Acl): Verdict {
    const [name, kind] = [acl.resourceName, kindOf(acl)];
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
    const left = (this.#byPattern.get(patternOf(acl)) ?? []).filter(({ id }) => id !== acl.id);
    if (left.length === 0) this.#byPattern.delete(patternOf(acl));
    else this.#byPattern.set(patternOf(acl), left);
    this.#note(acl, left.reduce((verdict, other) => verdict | verdictOf(other), 0));
  }

  #note(pattern: Acl, verdict: Verdict): void {
    const name = pattern.resourceName;
    this.#table.set(this.#id, name, kindOf(pattern), verdict);
    if (kindOf(pattern) === START) this.#prefixLengths |= lengthBit(name.length);
    else if (name === WILDCARD) this.#ofEveryName = verdict;
  }
}

/** No other pattern than a literal or a prefix can be created. */
function kindOf({ patternType }: Acl): PatternKind {
  return patternType === PatternType.PREFIXED ? START : WHOLE;
}

function patternOf(acl: Acl): string {
  return `${kindOf(acl)} ${acl.resourceName}`;
}

function verdictOf({ operation, permissionType }: Acl): Verdict {
  const covered = coveredBy(operation, permissionType);
  // What is neither ALLOW nor DENY is of a later release: a rule that is not understood opens nothing.
  return FITS | (permissionType === Permission.ALLOW ? covered : covered << DENIED_SHIFT);
}
