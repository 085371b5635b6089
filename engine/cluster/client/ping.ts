import { apiVersionsRequest, apiVersionsResponse } from "../../core/wire/api/18_api_versions.ts";
import type { Client } from "./client.ts";

const API_VERSIONS = { request: apiVersionsRequest, response: apiVersionsResponse };

/** A round trip that every Kafka broker completes without touching its disk. Rejects like `Client.call`. */
export function ping(client: Client): Promise<unknown> {
  return client.call(API_VERSIONS, {}, 0);
}
