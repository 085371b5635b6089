/**
 * AlterPartitionReassignments (45), versions 0-1; ListPartitionReassignments (46), version 0. On a single
 * node the only assignment that is allowed is the one that is there; it is granted, and nothing moves.
 */
import { isReassigning } from "../../../cluster/metadata/plans/placement.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { reassignPartitions } from "../../../cluster/store/partition_changes.ts";
import {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../../core/wire/api/45_alter_partition_reassignments.ts";
import {
  listPartitionReassignmentsRequest,
  listPartitionReassignmentsResponse,
} from "../../../core/wire/api/46_list_partition_reassignments.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { sharedApi } from "../call.ts";
import { changePartitions } from "../partition_parts.ts";

export const alterPartitionReassignments = sharedApi(
  findApi(alterPartitionReassignmentsRequest.apiKey),
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
  async ({ allowReplicationFactorChange, topics }, call) => {
    const { store } = call.services;
    const changed = await changePartitions(call, topics, (part) =>
      reassignPartitions(store, part, allowReplicationFactorChange));
    const responses = topics.map(({ name, partitions }, at) => ({
      name,
      partitions: partitions.map(({ partitionIndex }, index) =>
        ({ partitionIndex, ...changed[at]![index]! })),
    }));
    return { allowReplicationFactorChange, errorCode: ErrorCode.NONE, errorMessage: null, responses };
  },
);

export const listPartitionReassignments = sharedApi(
  findApi(listPartitionReassignmentsRequest.apiKey),
  listPartitionReassignmentsRequest,
  listPartitionReassignmentsResponse,
  ({ topics: asked }, call) => {
    const { image } = call.services.store;
    const wanted = asked ??
      [...image.topics()].map(({ name, partitions }) => ({ name, partitionIndexes: [...partitions.keys()] }));
    const topics = wanted.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.flatMap((partitionIndex) => {
        const partition = image.topic(name)?.partitions[partitionIndex];
        return partition === undefined || !isReassigning(partition) ? [] : [{ partitionIndex, ...partition }];
      }),
    }));
    return {
      errorCode: ErrorCode.NONE,
      errorMessage: null,
      topics: topics.filter(({ partitions }) => partitions.length > 0),
    };
  },
);
