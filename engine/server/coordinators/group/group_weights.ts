import { weightOf } from "../../../core/base/weight.ts";
import { ClassicGroup } from "./classic/classic_group.ts";
import type { Group } from "./group.ts";
import { HeartbeatGroup } from "./heartbeat_group.ts";
import { ShareGroup } from "./share/share_group.ts";
import { StreamsGroup } from "./streams/streams_group.ts";

/** With an id and a protocol type of up to USUAL_LENGTH characters. */
const GROUP_BYTES = 700;
const USUAL_LENGTH = 100;
/** The timers and indexes of a group that has members. */
const ACTIVE_BYTES = 3_000;
/** A member's timer, and its entries in those indexes. */
const MEMBER_BYTES = 600;
/** Bounds the work of one measurement, as after a load. */
const CHANGED_MAX = 64;

export function newGroupBytes(groupId: string): number {
  return GROUP_BYTES + Math.max(0, groupId.length - USUAL_LENGTH);
}

export function newMemberBytes(request: object): number {
  return ACTIVE_BYTES + MEMBER_BYTES + weightOf(request);
}

/** A sum of weights by group id. */
class Tally {
  sum = 0;
  readonly #weights = new Map<string, number>();

  set(groupId: string, bytes: number): void {
    this.sum += bytes - (this.#weights.get(groupId) ?? 0);
    if (bytes === 0) this.#weights.delete(groupId);
    else this.#weights.set(groupId, bytes);
  }
}

/**
 * GroupWeights: estimates the memory of one shard's groups, without their offsets. A changed group is weighed later,
 * because a rebalance changes it once for each member.
 */
export class GroupWeights {
  readonly #groups: ReadonlyMap<string, Group>;
  readonly #changed = new Set<string>();
  /** Beyond GROUP_BYTES, so that most idle groups need no entry. */
  readonly #ofGroups = new Tally();
  readonly #ofMembers = new Tally();

  constructor(groups: ReadonlyMap<string, Group>) {
    this.#groups = groups;
  }

  /** What stays when the members have left. */
  get groupBytes(): number {
    this.#weighChanged();
    return GROUP_BYTES * this.#groups.size + this.#ofGroups.sum;
  }

  get memberBytes(): number {
    this.#weighChanged();
    return this.#ofMembers.sum;
  }

  /** Call it after the group was created, changed or deleted. */
  changed(groupId: string): void {
    if (this.#changed.add(groupId).size > CHANGED_MAX) this.#weighChanged();
  }

  #weighChanged(): void {
    for (const groupId of this.#changed) {
      const group = this.#groups.get(groupId);
      this.#ofGroups.set(group?.groupId ?? groupId, group === undefined ? 0 : extraBytesOf(group));
      this.#ofMembers.set(groupId, group === undefined ? 0 : memberBytesOf(group));
    }
    this.#changed.clear();
  }
}

function extraBytesOf(group: Group): number {
  const bytes = Math.max(0, group.groupId.length + group.protocolType.length - USUAL_LENGTH);
  if (group instanceof StreamsGroup) return bytes + group.topologyBytes;
  return group instanceof ShareGroup ? bytes + weightOf(group.states) : bytes;
}

function memberBytesOf(group: Group): number {
  const expected = group instanceof ClassicGroup ? group.state.pendingJoins.size : 0;
  if (group.memberCount + expected === 0) return 0;
  const bytes = ACTIVE_BYTES + MEMBER_BYTES * (group.memberCount + expected);
  if (group instanceof HeartbeatGroup) {
    // Its topology is also kept with the partition counts.
    const configured = group instanceof StreamsGroup ? ACTIVE_BYTES + weightOf(group.topology) : 0;
    return bytes + configured + weightOf(group.members) + weightOf(group.targets);
  }
  const { members, subscribedTopics } = (group as ClassicGroup).state;
  // Its counts of protocols are a SharedMap.
  return bytes + ACTIVE_BYTES + weightOf(members) + weightOf(subscribedTopics);
}
