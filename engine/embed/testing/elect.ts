import type { BrokerAddress } from "../../server/kafka/broker.ts";
import { Client } from "../../cluster/client/client.ts";
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { electLeadersRequest, electLeadersResponse } from "../../core/wire/api/43_elect_leaders.ts";
import {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../core/wire/api/45_alter_partition_reassignments.ts";

const PREFERRED = 0;
const FINE: readonly number[] = [ErrorCode.NONE, ErrorCode.ELECTION_NOT_NEEDED];

/** As an operator moves a leader: another order of the replicas, then an election of the first. */
export async function elect(address: BrokerAddress, topic: string, partition: number, replicas: number[]) {
  const client = await Client.connect({ ...address, clientId: "millrace-testing" });
  try {
    const ordered = await client.call(
      { request: alterPartitionReassignmentsRequest, response: alterPartitionReassignmentsResponse },
      { topics: [{ name: topic, partitions: [{ partitionIndex: partition, replicas }] }] },
    );
    requireFine(ordered.responses[0]?.partitions[0] ?? ordered);
    const elected = await client.call(
      { request: electLeadersRequest, response: electLeadersResponse },
      { electionType: PREFERRED, topicPartitions: [{ topic, partitions: [partition] }] },
    );
    requireFine(elected.replicaElectionResults[0]?.partitionResult[0] ?? elected);
  } finally {
    client.close();
  }
}

function requireFine({ errorCode }: { readonly errorCode: number }): void {
  if (FINE.includes(errorCode)) return;
  throw new KafkaError(errorCode as ErrorCode, `the leader did not move: ${errorName(errorCode)}`);
}
