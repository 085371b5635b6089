import type { Disk } from "../../io/disk.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { encodeControlBatch, stampRaftBatch } from "../raft/log/raft_batch.ts";
import { UsageError } from "../../core/model/errors.ts";
import { quorumPlace } from "../../core/config/member_config.ts";
import type { LeaderEpoch } from "../../core/model/offsets.ts";
import { scans } from "../../io/scans.ts";
import { BallotBox } from "../raft/election/ballot_box.ts";
import { NOBODY } from "../raft/election/election.ts";
import { RESCUE_EPOCHS } from "../raft/history/history.ts";
import { FollowedLog } from "../quorum/followed_log.ts";
import { KRAFT_VERSIONS, fixedVoters, voterControls, voterOf, votersOf } from "../raft/voters/voter_set.ts";
import { holdAll } from "../store/held_directories.ts";
import type { StoreOptions } from "../store/store_parts.ts";
import { clusterIdOf } from "./join_cluster.ts";
import { openIdentity } from "../store/store_start.ts";
import { metadataLogSettings } from "../store/store_settings.ts";
import { RewoundMark } from "../metadata/rewound.ts";

export interface SoleVoter {
  readonly nodeId: number;
  /** The removed voters. */
  readonly others: readonly number[];
}

/**
 * Recovers from a lost controller majority by removing all other voters in this controller's log. The controller must
 * be stopped; its metadata is authoritative from its next start.
 */
export async function becomeSoleVoter(options: StoreOptions & { readonly disk: Disk }): Promise<SoleVoter> {
  const { clock, config, dir, disk, logger, random } = options;
  const clusterId = clusterIdOf(disk, dir, config);
  const expected = { clusterId, nodeId: config.nodeId };
  const held = holdAll({ ...options, expected, configNow: () => config });
  try {
    const { environment, first } = held;
    const identity = { directory: first, config, disk, clock, random, clusterId };
    const { directoryId, nodeId } = openIdentity(identity);
    const faults: Error[] = [];
    const log = new FollowedLog(
      {
        environment,
        logger,
        dir: first.dir,
        runEnd: first.runEnd,
        settings: metadataLogSettings(config),
        replica: { id: nodeId, directoryId, configuredVoterIds: [], acceptsLoss: true },
        onFault: (error) => faults.push(error),
      },
      () => {},
    );
    const [listenerName = "CONTROLLER"] = config.listeners.controllers.map(({ name }) => name);
    const before = votersOf(log.controls, fixedVoters(quorumPlace(config).voters, listenerName));
    const self = voterOf(before, nodeId);
    if (self === undefined) {
      throw new UsageError(`node ${nodeId} is not a voter: do this on one of ${idsIn(before).join(", ")}`);
    }
    if (log.endOffset === 0) throw new UsageError(`${dir} has no metadata: do this on a controller that has`);
    new RewoundMark(disk, first.dir).set();
    const ballots = new BallotBox(disk, `${first.dir}/${METADATA_LOG_DIRECTORY}`);
    const epoch = Math.max(log.lastEpoch, ballots.read(log.lastEpoch).epoch) + RESCUE_EPOCHS;
    const alone = { ...self, key: { id: nodeId, directoryId }, versions: KRAFT_VERSIONS };
    const { crc32c } = scans();
    const batch = encodeControlBatch(voterControls({ version: 1, voters: [alone] }), clock.wallMs(), crc32c);
    log.append(stampRaftBatch(batch, log.endOffset, epoch as LeaderEpoch));
    await log.flush();
    ballots.keep({ epoch, leaderId: NOBODY, voted: null }, { version: 1, voterIds: [nodeId] });
    await ballots.persisted();
    log.history.setVoterStatus("member");
    while (log.commitTo(log.endOffset));
    await log.close();
    if (faults[0] !== undefined) throw faults[0];
    return { nodeId, others: idsIn(before).filter((id) => id !== nodeId) };
  } finally {
    // Nothing was recovered: the next start does that.
    held.directory.abandon(true);
  }
}

function idsIn({ voters }: ReturnType<typeof votersOf>): number[] {
  return voters.map(({ key }) => key.id);
}
