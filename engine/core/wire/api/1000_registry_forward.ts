/**
 * RegistryForward (1000): a broker passes a schema registry request to the leader of `_schemas`. Kafka has no such API.
 *
 * Version 0, flexible.
 */
import { bytes, int16, int64, message, string } from "../schema.ts";

export const registryForwardRequest = message({
  name: "RegistryForwardRequest",
  apiKey: 1000,
  type: "request",
  versions: "0",
  flexible: "0+",
  listeners: ["broker"],
  fields: () => ({
    method: string(),
    path: string(),
    query: string(),
    body: bytes(),
    /** As `User:name`. Empty if the broker asks on its own behalf. */
    principal: string(),
    clientHost: string(),
    /** If set, the broker responds from its replica, even if it does not lead. */
    seenOffset: int64({ default: -1, tag: 0 }),
  }),
});

export const registryForwardResponse = message({
  name: "RegistryForwardResponse",
  apiKey: 1000,
  type: "response",
  versions: "0",
  flexible: "0+",
  fields: () => ({
    errorCode: int16(),
    errorMessage: string(),
    status: int16(),
    body: bytes(),
    highWatermark: int64({ default: -1, tag: 0 }),
  }),
});
