/** Requests to one group's coordinator, retried across failovers. */
import { ErrorCode, errorName } from "../../../engine/core/model/error_code.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../../engine/core/wire/api/09_offset_fetch.ts";
import { COME_AGAIN, OFFSETS_BY_NAME, TOPIC } from "../actors/actors.ts";
import { NoResponse } from "../actors/caller.ts";
import type { Caller } from "../actors/caller.ts";
import { Violation } from "../history.ts";

const OFFSET_FETCH = { request: offsetFetchRequest, response: offsetFetchResponse } as const;

/** The errors that a coordinator returns to a member that has missed a rebalance. */
export const REBALANCED: readonly number[] = [
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.ILLEGAL_GENERATION,
  ErrorCode.REBALANCE_IN_PROGRESS,
  ErrorCode.STALE_MEMBER_EPOCH,
  ErrorCode.FENCED_MEMBER_EPOCH,
];

export class CoordinatorClient {
  readonly caller: Caller;
  readonly groupId: string;

  constructor(caller: Caller, groupId: string) {
    this.caller = caller;
    this.groupId = groupId;
  }

  /** Resolves to a success or one of the `expected` errors. Any other error that is not retriable is a Violation. */
  async request<Response extends { readonly errorCode: number }>(
    expected: readonly number[],
    send: (host: string) => Promise<Response>,
  ): Promise<Response> {
    const { caller, groupId } = this;
    for (;;) {
      try {
        const response = await send(await caller.coordinatorOf("group", groupId));
        const errorCode = response.errorCode as ErrorCode;
        if (errorCode === ErrorCode.NONE || expected.includes(errorCode)) return response;
        if (!COME_AGAIN.has(errorCode))
          throw new Violation(`${caller.name} of group ${groupId} gets ${errorName(errorCode)}`);
      } catch (error) {
        if (!(error instanceof NoResponse)) throw error;
      }
      caller.forgetCoordinator("group", groupId);
      await caller.pause();
    }
  }

  /** Where the group resumes. Null while a transaction has an offset pending. */
  async stableOffset(partition: number): Promise<{ offset: number; leaderEpoch: number } | null> {
    const groups = [{ groupId: this.groupId, topics: [{ name: TOPIC, partitionIndexes: [partition] }] }];
    const { committedLeaderEpoch, committedOffset, errorCode } = await this.request(
      [ErrorCode.UNSTABLE_OFFSET_COMMIT],
      async (host) => {
        const group = (await this.caller.ask(host, OFFSET_FETCH, { groups, requireStable: true }, OFFSETS_BY_NAME))
          .groups[0]!;
        return group.errorCode === ErrorCode.NONE
          ? group.topics[0]!.partitions[0]!
          : { ...group, committedOffset: -1, committedLeaderEpoch: -1 };
      },
    );
    return errorCode === ErrorCode.NONE
      ? { offset: Math.max(0, committedOffset), leaderEpoch: committedLeaderEpoch }
      : null;
  }
}
