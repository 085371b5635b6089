/** Sends requests to a broker by Kafka API name, and returns the responses as plain values. */
import type { Client } from "../../../engine/cluster/client/client.ts";
import { APIS } from "../../../engine/core/wire/apis.ts";
import type { Fields, Message } from "../../../engine/core/wire/schema.ts";

export type Value = Record<string, unknown>;

/** Uses `version` if given, and otherwise the highest version that both sides support. */
export async function ask<Response = Value>(
  client: Client,
  apiName: string,
  request: Value,
  version?: number,
): Promise<Response> {
  const api = APIS.find(({ name }) => name === apiName);
  if (api === undefined) throw new Error(`no API ${apiName}`);
  const call = { request: api.request as Message<Fields>, response: api.response as Message<Fields> };
  return (await client.call(call, request as never, version)) as Response;
}

/** Throws at the first nonzero error code in a response, because test setup must succeed. */
export function requireNoError<Response>(what: string, response: Response): Response {
  const visit = (value: unknown): void => {
    if (value instanceof Uint8Array || typeof value !== "object" || value === null) return;
    for (const [name, inner] of Object.entries(value)) {
      const isError = /errorCode$/i.test(name) && inner !== 0;
      if (isError) throw new Error(`${what}: ${JSON.stringify(value)}`);
      visit(inner);
    }
  };
  visit(response);
  return response;
}

/** Like `ask`, but throws if the response contains an error code. */
export async function must<Response = Value>(client: Client, apiName: string, request: Value): Promise<Response> {
  return requireNoError(apiName, await ask<Response>(client, apiName, request));
}
