/** UnregisterBroker (64), version 0. A single node stays: INVALID_REQUEST. */
import { unregisterBroker as unregister } from "../../../cluster/store/partition_changes.ts";
import {
  unregisterBrokerRequest, unregisterBrokerResponse,
} from "../../../core/wire/api/64_unregister_broker.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { sharedApi } from "../call.ts";

export const unregisterBroker = sharedApi(
  findApi(unregisterBrokerRequest.apiKey),
  unregisterBrokerRequest,
  unregisterBrokerResponse,
  ({ brokerId }, call) => unregister(call.services.store, brokerId),
);
