/** What a group member does with a partition that it owns. */
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { offsetCommitRequest, offsetCommitResponse } from "../../../engine/core/wire/api/08_offset_commit.ts";
import { txnOffsetCommitRequest, txnOffsetCommitResponse } from "../../../engine/core/wire/api/28_txn_offset_commit.ts";
import { OFFSETS_BY_NAME, Reader, TOPIC, TransactionalProducer } from "../actors/actors.ts";
import type { Identity } from "../actors/actors.ts";
import type { History } from "../history.ts";
import { OLD_VERSIONS } from "../transaction_steps.ts";
import { REBALANCED } from "./coordinator_client.ts";
import type { CoordinatorClient } from "./coordinator_client.ts";
import type { Assignment } from "./member.ts";
import type { Ownership } from "./ownership.ts";
import { OUTPUT_TOPIC } from "./transform_output.ts";
import type { TransformOutput } from "./transform_output.ts";

const OFFSET_COMMIT = { request: offsetCommitRequest, response: offsetCommitResponse } as const;
const TXN_OFFSET_COMMIT = { request: txnOffsetCommitRequest, response: txnOffsetCommitResponse } as const;
const TXN_OFFSETS_BY_NAME = 5;
/** The member has lost the partition, or the transaction has timed out. */
const ABORTS_TRANSACTION: readonly number[] = [
  ...REBALANCED,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.TRANSACTION_ABORTABLE,
];

export interface Task {
  readonly assignment: Assignment;
  readonly partition: number;
  /** Applies to a transaction only, like `beforeEnd`. */
  readonly aborts?: boolean;
  /** Awaited while the transaction's offset is pending. */
  readonly beforeEnd?: () => Promise<void>;
}

export interface Processor {
  process(task: Task): Promise<void>;
}

export interface ProcessorOptions {
  readonly coordinator: CoordinatorClient;
  readonly ownership: Ownership;
  /** The history of the input topic. */
  readonly history: History;
}

/** Consumes at least once: reads from the group's offset, then commits. */
export class PlainConsumer implements Processor {
  readonly #options: ProcessorOptions;

  constructor(options: ProcessorOptions) {
    this.#options = options;
  }

  async process({ assignment, partition }: Task): Promise<void> {
    const { coordinator, ownership } = this.#options;
    const range = await consume(this.#options, partition);
    if (range === null) return;
    const body = {
      groupId: coordinator.groupId,
      memberId: assignment.memberId,
      generationIdOrMemberEpoch: assignment.epoch,
      topics: offsetsOf(coordinator, partition, range.next),
    };
    await ownership.checkCommit(assignment, partition, async () => {
      const { errorCode } = await coordinator.request(
        REBALANCED,
        async (host) =>
          (await coordinator.caller.ask(host, OFFSET_COMMIT, body, OFFSETS_BY_NAME)).topics[0]!.partitions[0]!,
      );
      return errorCode === ErrorCode.NONE;
    });
  }
}

export interface TransformerOptions extends ProcessorOptions {
  readonly output: TransformOutput;
  /** Uses the transaction protocol before KIP-890. */
  readonly keepsEpoch: boolean;
}

/** Consumes exactly once: the output and the input's offset are in one transaction (KIP-447). */
export class Transformer implements Processor {
  readonly #options: TransformerOptions;
  readonly #producer: TransactionalProducer;

  constructor(options: TransformerOptions) {
    const {
      coordinator: { caller },
      keepsEpoch,
      output,
    } = options;
    this.#options = options;
    this.#producer = new TransactionalProducer(caller, output.history, caller.name, keepsEpoch);
    this.#producer.topic = OUTPUT_TOPIC;
  }

  async process(task: Task): Promise<void> {
    const { aborts = false, assignment, beforeEnd, partition } = task;
    const { coordinator, output, ownership } = this.#options;
    const range = await consume(this.#options, partition);
    if (range === null) return;
    await this.#producer.run(
      [{ partition: 0, value: output.valueOf({ partition, ...range }) }],
      !aborts,
      0,
      async (identity) => {
        await this.#producer.addOffsets(coordinator.groupId);
        if (!(await ownership.checkCommit(assignment, partition, () => this.#sendOffset(task, range.next, identity))))
          return false;
        await beforeEnd?.();
        return true;
      },
    );
    await this.#producer.recover();
  }

  async #sendOffset({ assignment, partition }: Task, offset: number, identity: Identity): Promise<boolean> {
    const { coordinator, keepsEpoch } = this.#options;
    const { caller, groupId } = coordinator;
    const body = {
      ...identity,
      transactionalId: caller.name,
      groupId,
      memberId: assignment.memberId,
      generationIdOrMemberEpoch: assignment.epoch,
      topics: offsetsOf(coordinator, partition, offset),
    };
    const version = keepsEpoch ? OLD_VERSIONS.txnOffsetCommit : TXN_OFFSETS_BY_NAME;
    const { errorCode } = await coordinator.request(
      ABORTS_TRANSACTION,
      async (host) => (await caller.ask(host, TXN_OFFSET_COMMIT, body, version)).topics[0]!.partitions[0]!,
    );
    return errorCode === ErrorCode.NONE;
  }
}

/** One fetch from the group's offset. Null while that offset is unstable. */
async function consume(
  { coordinator, history }: ProcessorOptions,
  partition: number,
): Promise<{ from: number; next: number } | null> {
  const { caller } = coordinator;
  const committed = await coordinator.stableOffset(partition);
  if (committed === null) return null;
  // KIP-320: a leader from before the commit may lack that offset.
  caller.requireEpoch(TOPIC, partition, committed.leaderEpoch);
  return { from: committed.offset, next: await new Reader(caller, history).readFrom(partition, committed.offset) };
}

interface TopicOffsets {
  readonly name: string;
  readonly partitions: {
    partitionIndex: number;
    committedOffset: number;
    committedLeaderEpoch: number;
    committedMetadata: string;
  }[];
}

function offsetsOf({ caller }: CoordinatorClient, partitionIndex: number, committedOffset: number): TopicOffsets[] {
  const committedLeaderEpoch = caller.epochOf(TOPIC, partitionIndex);
  return [
    { name: TOPIC, partitions: [{ partitionIndex, committedOffset, committedLeaderEpoch, committedMetadata: "" }] },
  ];
}
