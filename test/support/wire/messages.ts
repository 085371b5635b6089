import { APIS } from "../../../engine/core/wire/apis.ts";
import * as headers from "../../../engine/core/wire/headers.ts";
import * as consumerProtocol from "../../../engine/core/wire/records/consumer_protocol.ts";
import * as controlRecords from "../../../engine/core/wire/records/control_records.ts";
import * as groupRecords from "../../../engine/core/wire/records/group_records.ts";
import * as metadataRecords from "../../../engine/core/wire/records/metadata_records.ts";
import * as principal from "../../../engine/core/wire/records/principal.ts";
import * as abortedTxn from "./aborted_txn.ts";
import * as quorumState from "./quorum_state.ts";
import * as shareGroupRecords from "../../../engine/core/wire/records/share_group_records.ts";
import * as streamsGroupRecords from "../../../engine/core/wire/records/streams_group_records.ts";
import * as transactionRecords from "../../../engine/core/wire/records/transaction_records.ts";
import type { Message } from "../../../engine/core/wire/schema.ts";

/** Every declared message. */
export const ALL_MESSAGES: readonly Message[] = [
  ...APIS.flatMap((api) => [api.request, api.response]),
  ...[
    abortedTxn,
    headers,
    consumerProtocol,
    controlRecords,
    groupRecords,
    metadataRecords,
    principal,
    quorumState,
    shareGroupRecords,
    streamsGroupRecords,
    transactionRecords,
  ].flatMap((module): Message[] => Object.values(module)),
];

/** Calls back for every message in every version. */
export function forEachVersion(visit: (message: Message, version: number) => void): void {
  for (const message of ALL_MESSAGES) {
    for (let version = message.versions.first; version <= message.versions.last; version++) {
      visit(message, version);
    }
  }
}
