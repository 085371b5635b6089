import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import type { ServerAddress } from "../peers.ts";
import type { ControlRecord } from "../log/raft_batch.ts";
import { ControlType } from "../log/raft_batch.ts";
import { interpretEncode } from "../record_interpreter.ts";
import { decode } from "../../../core/wire/codec.ts";
import { kRaftVersionRecord, votersRecord } from "../../../core/wire/records/control_records.ts";
import { isSameReplica } from "../election/election.ts";
import type { ReplicaKey } from "../election/election.ts";

export interface VoterListener extends ServerAddress {
  readonly name: string;
}

/** One voter as the log names it (KIP-853). */
export interface Voter {
  readonly key: ReplicaKey;
  readonly listeners: readonly VoterListener[];
  /** The voter's supported range of kraft.version. */
  readonly versions: { readonly min: number; readonly max: number };
}

/**
 * In version 0 the voters are statically configured. In version 1 the log defines them, and a change takes effect on a
 * replica as soon as it is in that replica's log, committed or not.
 */
export interface VoterSet {
  readonly version: 0 | 1;
  readonly voters: readonly Voter[];
}

/** The range of kraft.version that this release supports. */
export const KRAFT_VERSIONS = { min: 0, max: 1 } as const;

/** The statically configured voters, which are assumed to support the same versions as this release. */
export function fixedVoters(addresses: ReadonlyMap<number, ServerAddress>, listenerName: string): VoterSet {
  const voters = Array.from(addresses, ([id, { host, port }]): Voter => ({
    key: { id, directoryId: ZERO_UUID },
    listeners: [{ name: listenerName, host, port }],
    versions: KRAFT_VERSIONS,
  }));
  return { version: 0, voters };
}

/** `controls`: the latest of each kind in the log. */
export function votersOf(controls: readonly ControlRecord[], fixed: VoterSet): VoterSet {
  const version = controls.findLast(({ type }) => type === ControlType.KRAFT_VERSION);
  const voters = controls.findLast(({ type }) => type === ControlType.KRAFT_VOTERS);
  if (version === undefined || voters === undefined) return fixed;
  if (decode(kRaftVersionRecord, 0, version.value).kRaftVersion === 0) return fixed;
  return {
    version: 1,
    voters: decode(votersRecord, 0, voters.value).voters.map((voter) => ({
      key: { id: voter.voterId, directoryId: voter.voterDirectoryId },
      listeners: voter.endpoints,
      versions: {
        min: voter.kRaftVersionFeature.minSupportedVersion,
        max: voter.kRaftVersionFeature.maxSupportedVersion,
      },
    })),
  };
}

/** Null: the configuration names the voters. */
export function dynamicVoterIds(controls: readonly ControlRecord[]): number[] | null {
  const { version, voters } = votersOf(controls, { version: 0, voters: [] });
  return version === 0 ? null : voters.map(({ key }) => key.id);
}

/** All sets of voters that may be in force: the committed one, and those that were written since. */
export function possibleVoters(
  committed: readonly ControlRecord[],
  controls: readonly ControlRecord[],
  fixed: VoterSet,
): readonly VoterSet[] {
  const later = controls.map((_, index) => votersOf(controls.slice(0, index + 1), fixed));
  return [votersOf(committed, fixed), ...later.slice(committed.length)];
}

/** Encodes the voter set as control records. */
export function voterControls({ version, voters }: VoterSet): ControlRecord[] {
  const entries = voters.map(({ key, listeners, versions }) => ({
    voterId: key.id,
    voterDirectoryId: key.directoryId,
    endpoints: listeners.map(({ host, name, port }) => ({ name, host, port })),
    kRaftVersionFeature: { minSupportedVersion: versions.min, maxSupportedVersion: versions.max },
  }));
  return [
    {
      type: ControlType.KRAFT_VERSION,
      value: interpretEncode(kRaftVersionRecord, 0, { version: 0, kRaftVersion: version }),
    },
    { type: ControlType.KRAFT_VOTERS, value: interpretEncode(votersRecord, 0, { version: 0, voters: entries }) },
  ];
}

/** The voter of this id, in whatever directory. */
export function voterOf({ voters }: VoterSet, id: number): Voter | undefined {
  return voters.find(({ key }) => key.id === id);
}

export function withVoter(set: VoterSet, voter: Voter): VoterSet {
  return { ...set, voters: [...withoutVoter(set, voter.key.id).voters, voter] };
}

/** For a set of one voter: replaces its listeners of the same names. Port 0 stands for a node that does not listen. */
export function withListeners(set: VoterSet, listeners: readonly VoterListener[]): VoterSet {
  const current = (old: VoterListener): VoterListener =>
    listeners.find(({ name, port }) => name === old.name && port !== 0) ?? old;
  return { ...set, voters: set.voters.map((voter) => ({ ...voter, listeners: voter.listeners.map(current) })) };
}

export function withoutVoter(set: VoterSet, id: number): VoterSet {
  return { ...set, voters: set.voters.filter(({ key }) => key.id !== id) };
}

/** Returns null if a voter's directory id is unknown because it has not fetched from this leader yet. */
export function changeableVoters({ voters }: VoterSet, directoryOf: (id: number) => Uuid | null): VoterSet | null {
  const known = voters.flatMap((voter) => {
    const { id } = voter.key;
    const directoryId = directoryOf(id);
    return directoryId === null || directoryId === ZERO_UUID ? [] : [{ ...voter, key: { id, directoryId } }];
  });
  return known.length === voters.length ? { version: 1, voters: known } : null;
}

export function isVoter({ voters }: VoterSet, key: ReplicaKey): boolean {
  return voters.some((voter) => isSameReplica(voter.key, key));
}
