/** Requests to a broker by the names of Kafka's APIs, with answers as plain values. */
import type { Client } from "../../../engine/cluster/client/client.ts";
import { APIS } from "../../../engine/core/wire/apis.ts";
import type { Fields, Message } from "../../../engine/core/wire/schema.ts";

export type Value = Record<string, unknown>;

/** Asks in the highest version that both sides know, or in `version`. */
export async function ask<Answer = Value>(
  client: Client,
  apiName: string,
  request: Value,
  version?: number,
): Promise<Answer> {
  const api = APIS.find(({ name }) => name === apiName);
  if (api === undefined) throw new Error(`no API ${apiName}`);
  const call = { request: api.request as Message<Fields>, response: api.response as Message<Fields> };
  return (await client.call(call, request as never, version)) as Answer;
}

/** Throws at the first error code within an answer: what sets up a test must succeed. */
export function requireNoError<Answer>(what: string, answer: Answer): Answer {
  const visit = (value: unknown): void => {
    if (value instanceof Uint8Array || typeof value !== "object" || value === null) return;
    for (const [name, inner] of Object.entries(value)) {
      const isError = /errorCode$/i.test(name) && inner !== 0;
      if (isError) throw new Error(`${what}: ${JSON.stringify(value)}`);
      visit(inner);
    }
  };
  visit(answer);
  return answer;
}

/** `ask`, for what must succeed. */
export async function must<Answer = Value>(client: Client, apiName: string, request: Value): Promise<Answer> {
  return requireNoError(apiName, await ask<Answer>(client, apiName, request));
}
