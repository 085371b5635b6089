/** KeyLookup (1004), DatabaseWrite (1005) and MaintainPartition (1006), which `database/server/` serves. */
import { keyLookupRequest, keyLookupResponse } from "../../../core/wire/api/1004_key_lookup.ts";
import { databaseWriteRequest, databaseWriteResponse } from "../../../core/wire/api/1005_database_write.ts";
import { maintainPartitionRequest, maintainPartitionResponse } from "../../../core/wire/api/1006_maintain_partition.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { servedApi } from "../call.ts";

export const keyLookup = servedApi(
  findApi(keyLookupRequest.apiKey),
  keyLookupRequest,
  keyLookupResponse,
  (request, call) => call.services.database.lookUp(request, call),
);

export const databaseWrite = servedApi(
  findApi(databaseWriteRequest.apiKey),
  databaseWriteRequest,
  databaseWriteResponse,
  (request, call) => call.services.database.write(request, call),
);

export const maintainPartition = servedApi(
  findApi(maintainPartitionRequest.apiKey),
  maintainPartitionRequest,
  maintainPartitionResponse,
  (request, call) => call.services.database.maintain(request, call),
);
