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
import type { PartitionImage } from "../../../cluster/metadata/image.ts";
import { requestTurn } from "../turns.ts";

export const alterPartitionReassignments = sharedApi(
  findApi(alterPartitionReassignmentsRequest.apiKey),
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
  async ({ allowReplicationFactorChange, topics }, call) => {
    const { store } = call.services;
    const changed = await changePartitions(call, topics, (part) =>
      reassignPartitions(store, part, allowReplicationFactorChange));
    const responses = await requestTurn(call.services.clock).map(topics.entries(), ([at, { name, partitions }]) => ({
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
  async ({ topics: asked }, call) => {
    const { clock, store: { image } } = call.services;
    const topics: { name: string; partitions: (PartitionImage & { partitionIndex: number })[] }[] = [];
    const add = (name: string, all: readonly PartitionImage[], indexes: Iterable<number>): void => {
      const moving = [...indexes].filter((index) => all[index] !== undefined && isReassigning(all[index]));
      const partitions = moving.map((partitionIndex) => ({ partitionIndex, ...all[partitionIndex]! }));
      if (partitions.length > 0) topics.push({ name, partitions });
    };
    if (asked === null) {
      await requestTurn(clock).each(image.topics(), ({ name, partitions }) => add(name, partitions, partitions.keys()));
    } else {
      await requestTurn(clock).each(asked, ({ name, partitionIndexes }) =>
        add(name, image.topic(name)?.partitions ?? [], partitionIndexes));
    }
    return { errorCode: ErrorCode.NONE, errorMessage: null, topics };
  },
);
