import { Counter } from "./counter.ts";
import type { ConsumerGroup } from "./consumer_group.ts";
import { regexOf } from "./member.ts";
import type { ConsumerMember } from "./member.ts";
import type { ResolvedRegex } from "./records.ts";

/**
 * A group as it will be when a plan's records are in: members that go, one that comes or changes, and
 * patterns that were looked up again. The group itself stays as it is.
 */
export class Outlook {
  readonly group: ConsumerGroup;
  readonly leaving: ReadonlySet<string>;
  readonly arriving: ConsumerMember | null;
  /** Only patterns that somebody will subscribe to. */
  readonly resolved: ReadonlyMap<string, ResolvedRegex>;
  readonly #names: ReadonlyMap<string, number>;
  readonly #regexes: ReadonlyMap<string, number>;
  readonly #assignors: ReadonlyMap<string, number>;

  constructor(
    group: ConsumerGroup,
    leaving: ReadonlySet<string>,
    arriving: ConsumerMember | null,
    fresh: ReadonlyMap<string, ResolvedRegex> = new Map(),
  ) {
    this.group = group;
    this.leaving = leaving;
    this.arriving = arriving;
    const going = [...leaving].map((memberId) => group.member(memberId));
    const coming = arriving === null ? [] : [arriving];
    if (arriving !== null && !leaving.has(arriving.memberId)) going.push(group.member(arriving.memberId));
    this.#names = recounted(group.nameCounts, going, coming, ({ topicNames }) => topicNames);
    this.#regexes = recounted(group.regexCounts, going, coming, regexesOf);
    this.#assignors = recounted(group.assignorCounts, going, coming, assignorsOf);
    const resolved = new Map([...group.resolved, ...fresh]);
    for (const regex of resolved.keys()) if (!this.#regexes.has(regex)) resolved.delete(regex);
    this.resolved = resolved;
  }

  /** How many members will subscribe to each pattern. */
  get regexCounts(): ReadonlyMap<string, number> {
    return this.#regexes;
  }

  get memberCount(): number {
    const isNew = this.arriving !== null && this.group.member(this.arriving.memberId) === null;
    return this.group.members.size - this.leaving.size + (isNew ? 1 : 0);
  }

  /** All topics that anybody wants; they need not exist. */
  topicNames(): Set<string> {
    const names = new Set(this.#names.keys());
    for (const { topics } of this.resolved.values()) for (const topic of topics) names.add(topic);
    return names;
  }

  /** The topics it names, and those that its pattern matches as far as that is known. */
  wantedBy(member: ConsumerMember): ReadonlySet<string> {
    const regex = regexOf(member);
    const matched = regex === null ? undefined : this.resolved.get(regex)?.topics;
    if (matched === undefined || matched.size === 0) return member.topicNames;
    return member.topicNames.size === 0 ? matched : new Set([...member.topicNames, ...matched]);
  }

  /** Whether all want the same: they name the same topics, or have the same pattern and name none. */
  get isHomogeneous(): boolean {
    const { memberCount } = this;
    if (this.#regexes.size === 0) {
      return [...this.#names.values()].every((count) => count === memberCount);
    }
    const [count] = this.#regexes.values();
    return this.#regexes.size === 1 && count === memberCount && this.#names.size === 0;
  }

  /** The assignor that most members ask for; `fallback` where none does. Ties do not depend on join order. */
  preferredAssignor(fallback: string): string {
    let preferred = fallback;
    let most = 0;
    for (const [name, count] of this.#assignors) {
      const winsTie = count === most && preferred !== fallback && (name === fallback || name < preferred);
      if (count > most || winsTie) [preferred, most] = [name, count];
    }
    return preferred;
  }

  *members(): IterableIterator<ConsumerMember> {
    const { arriving } = this;
    let hasArrived = arriving === null;
    for (const member of this.group.members.values()) {
      if (this.leaving.has(member.memberId)) continue;
      if (arriving !== null && arriving.memberId === member.memberId) {
        hasArrived = true;
        yield arriving;
      } else {
        yield member;
      }
    }
    if (!hasArrived) yield arriving!;
  }
}

const NONE: readonly string[] = [];

function regexesOf(member: ConsumerMember): Iterable<string> {
  const regex = regexOf(member);
  return regex === null ? NONE : [regex];
}

function assignorsOf({ assignor }: ConsumerMember): Iterable<string> {
  return assignor === null ? NONE : [assignor];
}

/**
 * The counts without those who go, and with those who come. They are the very same for a member that says
 * what it said before, as most heartbeats do: a group may have thousands of topics.
 */
function recounted(
  counts: ReadonlyMap<string, number>,
  going: readonly (ConsumerMember | null)[],
  coming: readonly ConsumerMember[],
  textsOf: (member: ConsumerMember) => Iterable<string>,
): ReadonlyMap<string, number> {
  const former = going.filter((member) => member !== null).map(textsOf);
  const next = coming.map(textsOf);
  if (former.length === next.length && former.every((texts, index) => texts === next[index])) return counts;
  const counter = new Counter(counts);
  for (const texts of former) for (const text of texts) counter.remove(text);
  for (const texts of next) for (const text of texts) counter.add(text);
  return counter.counts;
}
