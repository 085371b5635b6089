/**
 * What Kafka's brokers ask a share coordinator for (KIP-932), about partitions as share groups read them:
 * InitializeShareGroupState (83), ReadShareGroupState (84), WriteShareGroupState (85), DeleteShareGroupState
 * (86), ReadShareGroupStateSummary (87).
 *
 * - By partition: FENCED_STATE_EPOCH and FENCED_LEADER_EPOCH for epochs older than those stored,
 *   UNKNOWN_TOPIC_OR_PARTITION, INVALID_REQUEST for a negative partition and for reading or writing what was
 *   not begun, NOT_COORDINATOR while nothing has ever been stored.
 * - Without a group, topics, or partitions of one of them, the answer is empty, as Kafka's is.
 */
import type { Uuid } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { NO_SUMMARY, isRefusal } from "../../coordinators/share/share_coordinator.ts";
import { batchOf, spansOf } from "../../coordinators/share/share_records.ts";
import type { ShareKey } from "../../coordinators/share/share_state.ts";
import type { Refusal } from "../../coordinators/share/share_state_shard.ts";
import {
  initializeShareGroupStateRequest,
  initializeShareGroupStateResponse,
} from "../../../core/wire/api/83_initialize_share_group_state.ts";
import {
  readShareGroupStateRequest,
  readShareGroupStateResponse,
} from "../../../core/wire/api/84_read_share_group_state.ts";
import {
  writeShareGroupStateRequest,
  writeShareGroupStateResponse,
} from "../../../core/wire/api/85_write_share_group_state.ts";
import {
  deleteShareGroupStateRequest,
  deleteShareGroupStateResponse,
} from "../../../core/wire/api/86_delete_share_group_state.ts";
import {
  readShareGroupStateSummaryRequest,
  readShareGroupStateSummaryResponse,
} from "../../../core/wire/api/87_read_share_group_state_summary.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { servedApi } from "../call.ts";

const NO_STATE = { startOffset: 0, stateEpoch: 0, leaderEpoch: 0, stateBatches: [] } as const;

export const initializeShareGroupState = servedApi(
  findApi(initializeShareGroupStateRequest.apiKey),
  initializeShareGroupStateRequest,
  initializeShareGroupStateResponse,
  (request, { services: { shares } }) =>
    forEach(request, async (key, { startOffset, stateEpoch }) => {
      return codeOf(await shares.coordinator.initialize(key, stateEpoch, startOffset as Offset));
    }),
);

export const readShareGroupState = servedApi(
  findApi(readShareGroupStateRequest.apiKey),
  readShareGroupStateRequest,
  readShareGroupStateResponse,
  (request, { services: { shares } }) =>
    forEach(request, async (key, { leaderEpoch }) => {
      const state = await shares.coordinator.read(key, leaderEpoch);
      if (isRefusal(state)) return { ...NO_STATE, stateBatches: [], ...codeOf(state) };
      const { spans, startOffset, stateEpoch } = state;
      return { startOffset, stateEpoch, stateBatches: spans.map(batchOf), ...codeOf(null) };
    }),
);

export const writeShareGroupState = servedApi(
  findApi(writeShareGroupStateRequest.apiKey),
  writeShareGroupStateRequest,
  writeShareGroupStateResponse,
  (request, { services: { shares } }) =>
    forEach(request, async (key, asked) => {
      const { deliveryCompleteCount, leaderEpoch, startOffset, stateEpoch } = asked;
      return codeOf(await shares.coordinator.write(key, {
        stateEpoch,
        leaderEpoch,
        startOffset: startOffset as Offset,
        deliveryCompleteCount,
        spans: spansOf(asked),
      }));
    }),
);

export const deleteShareGroupState = servedApi(
  findApi(deleteShareGroupStateRequest.apiKey),
  deleteShareGroupStateRequest,
  deleteShareGroupStateResponse,
  (request, { services: { shares } }) =>
    forEach(request, async (key) => codeOf(await shares.coordinator.delete(key))),
);

export const readShareGroupStateSummary = servedApi(
  findApi(readShareGroupStateSummaryRequest.apiKey),
  readShareGroupStateSummaryRequest,
  readShareGroupStateSummaryResponse,
  (request, { services: { shares } }) =>
    forEach(request, async (key) => {
      const state = await shares.coordinator.readSummary(key);
      if (isRefusal(state)) return { ...NO_STATE, ...codeOf(state) };
      const { deliveryCompleteCount, leaderEpoch, startOffset, stateEpoch } = state ?? NO_SUMMARY;
      return { deliveryCompleteCount, leaderEpoch, startOffset, stateEpoch, ...codeOf(null) };
    }),
);

interface Asked<Partition> {
  readonly groupId: string;
  readonly topics: readonly { readonly topicId: Uuid; readonly partitions: readonly Partition[] }[];
}

/** What `ask` answers for each partition, in the shape that all these responses have. */
async function forEach<Partition extends { readonly partition: number }, Answer>(
  { groupId, topics }: Asked<Partition>,
  ask: (key: ShareKey, asked: Partition) => Promise<Answer>,
): Promise<{ results: { topicId: Uuid; partitions: (Answer & { partition: number })[] }[] }> {
  const isEmpty = groupId === "" || topics.some(({ partitions }) => partitions.length === 0);
  if (isEmpty) return { results: [] };
  const results = topics.map(async ({ partitions, topicId }) => ({
    topicId,
    partitions: await Promise.all(partitions.map(async (asked) => {
      const { partition } = asked;
      return { ...await ask({ groupId, topicId, partition }, asked), partition };
    })),
  }));
  return { results: await Promise.all(results) };
}

function codeOf(refusal: Refusal | null): { errorCode: ErrorCode; errorMessage: string | null } {
  return { errorCode: refusal?.errorCode ?? ErrorCode.NONE, errorMessage: refusal?.message ?? null };
}
