import type { VoterOptions } from "../cluster/raft/raft_voter.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import type { Platform } from "../io/platform.ts";
import { ZnodeState } from "../zookeeper/quorum/znode_state.ts";
import { ZnodeVoter } from "../zookeeper/quorum/znode_voter.ts";
import { ZooServer } from "../zookeeper/server/zoo_server.ts";
import type { ZooService } from "../zookeeper/zoo_cfg.ts";

/** Where a node keeps its znodes, and how it reaches the others. */
export type ZnodePlace = Omit<VoterOptions, "clock" | "random" | "settings" | "quorum">;

const MIB = 1024 * 1024;

/** Small segments, because a start reads them whole. Only the newest snapshot is kept. */
const LOG_SETTINGS = {
  segmentBytes: 16 * MIB,
  segmentMs: 7 * 86_400_000,
  snapshotBytes: 16 * MIB,
  waitsForOwnSize: true,
  snapshotIntervalMs: 3_600_000,
  retentionBytes: 64 * MIB,
  retentionMs: -1,
};

/**
 * ZnodeService: one node's copy of the znodes, its part in their quorum, and its port for clients.
 *
 * Owner: the node, until `stop`. Errors: the constructor throws DataDirectoryError, `start` UsageError; later
 * ones reject `voter.failed`.
 */
export class ZnodeService {
  readonly clusterId: string;
  readonly state = new ZnodeState();
  readonly voter: ZnodeVoter;
  readonly server: ZooServer;

  constructor(platform: Platform, zoo: ZooService, place: ZnodePlace, memory = place.environment.stateMemory) {
    const { clock, random } = platform;
    const { state } = this;
    const { logger } = place;
    // The timeout for a silent leader. Followers fetch at least twice a second.
    const fetchMs = Math.max(1_000, Math.min(2_000, zoo.tickMs));
    const timing = { electionMs: 500, backoffMsMax: 500, fetchMs, retryMs: 20 };
    const voter = new ZnodeVoter({
      ...place,
      clock,
      random,
      state,
      settings: LOG_SETTINGS,
      quorum: { ...timing, fetchBytesMax: 4 * MIB, snapshotBytesMax: 4 * MIB },
      sweepMs: zoo.sweepMs,
      reapMs: zoo.reapMs,
    });
    this.clusterId = place.clusterId;
    this.voter = voter;
    const net = platform.netOf("broker");
    this.server = new ZooServer({ ...platform, settings: zoo, net, logger, state, voter, memory });
  }

  /** Returns its addresses, in the order of the settings. */
  start(): HostAndPort[] {
    const addresses = this.server.listen();
    this.voter.start();
    return addresses;
  }

  /** Resolves to false if some data could not be written. */
  async stop(): Promise<boolean> {
    await this.server.stop();
    return this.voter.close();
  }
}
