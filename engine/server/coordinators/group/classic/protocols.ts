import { assert } from "../../../../core/base/assert.ts";
import { SharedMap } from "../../../../cluster/metadata/shared_map.ts";
import { decode } from "../../../../core/wire/codec.ts";
import { consumerProtocolSubscription } from "../../../../core/wire/records/consumer_protocol.ts";
import { WireError } from "../../../../core/wire/wire_error.ts";
import { CONSUMER_PROTOCOL } from "./state.ts";
import type { ClassicMember, ClassicState, MemberProtocol } from "./state.ts";

type Members = ReadonlyMap<string, ClassicMember>;

/** The version that every later one begins with: what comes after it is of no interest here. */
const SUBSCRIPTION_VERSION = 0;
const VERSION_BYTES = 2;

/** Whether a member of this type and with these protocols can belong to the group. */
export function fits(state: ClassicState, type: string, protocols: readonly MemberProtocol[]): boolean {
  if (state.phase === "Empty") return type !== "" && protocols.length > 0;
  // All may have left while the first rebalance still waits for more: then any protocol is common to all.
  return state.protocolType === type && protocols.some(({ name }) => isCommon(state, name));
}

/** Each member votes for the first of its protocols that all support; the most votes win. */
export function electProtocol(members: Members, protocolCounts = countsOf(members)): string {
  const votes = new Map<string, number>();
  for (const { memberId, protocols } of members.values()) {
    const choice = protocols.find(({ name }) => isCommon({ members, protocolCounts }, name));
    assert(choice !== undefined, "a member without a common protocol", memberId);
    votes.set(choice.name, (votes.get(choice.name) ?? 0) + 1);
  }
  let winner: string | null = null;
  for (const [name, count] of votes) if (winner === null || count > votes.get(winner)!) winner = name;
  assert(winner !== null, "a vote without members");
  return winner;
}

function isCommon(
  { members, protocolCounts }: { readonly members: Members; readonly protocolCounts: SharedMap<number> },
  name: string,
): boolean {
  return (protocolCounts.get(name) ?? 0) === members.size;
}

/** The counts after a member came (1) or went (-1) with these protocols. */
export function recount(
  counts: SharedMap<number>,
  protocols: readonly MemberProtocol[],
  change: 1 | -1,
): SharedMap<number> {
  const edit = counts.edit();
  for (const { name } of protocols) {
    const count = (edit.get(name) ?? 0) + change;
    if (count === 0) edit.delete(name);
    else edit.set(name, count);
  }
  return edit.finish();
}

export function countsOf(members: Members): SharedMap<number> {
  let counts = SharedMap.empty<number>();
  for (const { protocols } of members.values()) counts = recount(counts, protocols, 1);
  return counts;
}

/** Null for a protocol that the member does not support. */
export function metadataOf(member: ClassicMember, protocolName: string): Uint8Array | null {
  return member.protocols.find(({ name }) => name === protocolName)?.metadata ?? null;
}

export function sameProtocols(one: readonly MemberProtocol[], other: readonly MemberProtocol[]): boolean {
  return one.length === other.length && one.every(({ name, metadata }, index) => {
    const counterpart = other[index]!;
    return name === counterpart.name && sameBytes(metadata, counterpart.metadata);
  });
}

function sameBytes(one: Uint8Array, other: Uint8Array): boolean {
  if (one.length !== other.length) return false;
  for (let at = 0; at < one.length; at++) if (one[at] !== other[at]) return false;
  return true;
}

/** A name that comes twice counts once, as it comes first; the bytes are kept. */
export function ownProtocols(protocols: readonly MemberProtocol[]): MemberProtocol[] {
  const byName = new Map<string, MemberProtocol>();
  for (const { name, metadata } of protocols) {
    if (!byName.has(name)) byName.set(name, { name, metadata: metadata.slice() });
  }
  return [...byName.values()];
}

/**
 * The topics that members of a group of consumers are subscribed to; null where that cannot be told: for
 * another type of protocol, before one is chosen, and when a member's metadata cannot be read.
 */
export function subscribedTopicsOf(
  protocolType: string | null,
  protocolName: string | null,
  members: Members,
): ReadonlySet<string> | null {
  if (protocolType !== CONSUMER_PROTOCOL) return null;
  const topics = new Set<string>();
  if (members.size === 0) return topics;
  if (protocolName === null) return null;
  for (const member of members.values()) {
    const metadata = metadataOf(member, protocolName);
    const subscribed = metadata === null ? null : readSubscription(metadata);
    if (subscribed === null) return null;
    for (const topic of subscribed) topics.add(topic);
  }
  return topics;
}

/** The metadata is the client's affair: bytes that say nothing are no error. */
function readSubscription(metadata: Uint8Array): readonly string[] | null {
  if (metadata.length < VERSION_BYTES) return null;
  try {
    return decode(consumerProtocolSubscription, SUBSCRIPTION_VERSION, metadata, VERSION_BYTES).topics;
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return null;
  }
}
