import { encodeFrames, readRawBatches } from "../../cluster/raft/log/raft_batch.ts";
import type { Leader, WriteBatch } from "../../cluster/raft/leading.ts";
import { isPeerError } from "../../cluster/raft/peers.ts";
import { RaftLog } from "../../cluster/raft/log/raft_log.ts";
import { QUORUM_TIMES, RaftVoter } from "../../cluster/raft/raft_voter.ts";
import type { VoterOptions } from "../../cluster/raft/raft_voter.ts";
import type { Progress } from "../../cluster/raft/replica_progress.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { LeaderEpoch } from "../../core/model/offsets.ts";
import { METADATA_TOPIC_NAME } from "../../core/model/topic_name.ts";
import { produceRequest, produceResponse } from "../../core/wire/api/00_produce.ts";
import type { InputOf, ValueOf } from "../../core/wire/schema.ts";
import { WireError } from "../../core/wire/wire_error.ts";
import { scans } from "../../io/scans.ts";
import { JuteReader, JuteWriter } from "../wire/jute.ts";
import { decodeEntry } from "./entries.ts";
import { ZnodeLeader } from "./znode_leader.ts";
import type { LeaderTimes } from "./znode_leader.ts";
import { ZNODE_PARTITION } from "./znode_state.ts";
import type { ZnodeState } from "./znode_state.ts";

export interface ZnodeVoterOptions extends VoterOptions, LeaderTimes {
  readonly state: ZnodeState;
}

/** The other servers, as the leader counts them. */
export interface Followers {
  readonly connected: number;
  readonly syncedVoters: number;
  readonly syncedObservers: number;
}

const PRODUCE = { request: produceRequest, response: produceResponse };
/** The last version that identifies topics by name. */
const PRODUCE_VERSION = 12;

/**
 * The RaftVoter of the znodes, which also forwards entries to the leader. It sends them in a Produce request whose
 * transactional id is the quorum's cluster id. The first record holds the server's id and its active sessions, and the
 * rest are entries.
 */
export class ZnodeVoter extends RaftVoter {
  /** Called when entries that were submitted may be lost, or can be accepted now. */
  onNewLeader: () => void = () => {};
  readonly #options: ZnodeVoterOptions;
  #leader: ZnodeLeader | null = null;

  constructor(options: ZnodeVoterOptions) {
    super(options, (ofLog) => new RaftLog(ofLog, options.state));
    this.#options = options;
    this.onLeader(() => this.onNewLeader());
  }

  get isLeading(): boolean {
    return this.#leader !== null;
  }

  /** Null unless this server leads. */
  get followers(): Followers | null {
    if (this.leading === null) return null;
    const { clock, nodeId, quorum } = this.#options;
    const sinceMs = clock.wallMs() - quorum.fetchMs;
    const { observers, voters } = this.leading.progress;
    const count = (replicas: readonly Progress[], time: "lastCaughtUpMs" | "lastFetchMs"): number =>
      replicas.filter((replica) => replica.key.id !== nodeId && replica[time] >= sinceMs).length;
    return {
      connected: count([...voters, ...observers], "lastFetchMs"),
      syncedVoters: count(voters, "lastCaughtUpMs"),
      syncedObservers: count(observers, "lastCaughtUpMs"),
    };
  }

  /** Resolves to true if a leader accepted the entries, which does not commit them. Network errors yield false. */
  async submit(entries: readonly Uint8Array[], activeSessions: readonly number[] = []): Promise<boolean> {
    const { clock, clusterId, nodeId } = this.#options;
    if (this.#leader !== null) return take(this.#leader, entries, nodeId, activeSessions);
    if (this.leaderId < 0 || this.leaderId === nodeId) return false;
    const active = activeSessions.reduce(
      (out, id) => out.long(id),
      new JuteWriter().int(nodeId).int(activeSessions.length),
    );
    const records = encodeFrames([active.take(), ...entries], clock.wallMs(), scans().crc32c);
    const topicData = [{ name: METADATA_TOPIC_NAME, partitionData: [{ index: ZNODE_PARTITION, records }] }];
    try {
      const client = await this.peers.connected(this.leaderId, "writes");
      const request = { transactionalId: clusterId, acks: 1, timeoutMs: 0, topicData };
      const { responses } = await client.call(PRODUCE, request, PRODUCE_VERSION);
      return responses[0]?.partitionResponses[0]?.errorCode === ErrorCode.NONE;
    } catch (error) {
      if (!isPeerError(error)) throw error;
      return false;
    }
  }

  /** Handles a submission from another server. */
  produce(request: ValueOf<typeof produceRequest>): Omit<InputOf<typeof produceResponse>, "throttleTimeMs"> {
    const records = request.topicData[0]?.partitionData[0]?.records;
    const isOurs = request.transactionalId === this.#options.clusterId && records instanceof Uint8Array;
    const errorCode = isOurs ? this.#takeBatch(records) : ErrorCode.INVALID_REQUEST;
    const partitionResponses = [{ index: ZNODE_PARTITION, errorCode, baseOffset: -1, recordErrors: [] }];
    return { responses: [{ name: METADATA_TOPIC_NAME, partitionResponses }] };
  }

  protected override lead(_: LeaderEpoch, write: WriteBatch): Leader {
    const handOverMs = this.voters.length === 1 ? 0 : this.#options.quorum.fetchMs * QUORUM_TIMES;
    const leader = (this.#leader = new ZnodeLeader({ ...this.#options, write, handOverMs }));
    this.onNewLeader();
    return {
      begin: () => leader.begin(),
      committed() {},
      end: () => {
        leader.end();
        this.#leader = null;
      },
    };
  }

  #takeBatch(records: Uint8Array): ErrorCode {
    if (this.#leader === null) return ErrorCode.NOT_LEADER_OR_FOLLOWER;
    try {
      const batches = [...readRawBatches(records, scans().crc32c)];
      const [active = new Uint8Array(0), ...entries] = batches.flatMap((batch) => batch.records);
      // An entry that this release cannot apply would stop it for good.
      entries.forEach(decodeEntry);
      const report = new JuteReader(active);
      take(
        this.#leader,
        entries,
        report.int(),
        report.list(() => report.long()),
      );
      return ErrorCode.NONE;
    } catch (error) {
      if (!(error instanceof WireError || error instanceof DataDirectoryError)) throw error;
      return ErrorCode.CORRUPT_MESSAGE;
    }
  }
}

/** A submission with entries lists no sessions, so it does not count as an activity report. */
function take(leader: ZnodeLeader, entries: readonly Uint8Array[], server: number, active: readonly number[]): true {
  if (entries.length === 0) leader.report(server, active);
  for (const entry of entries) leader.append(entry);
  return true;
}
