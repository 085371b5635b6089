/**
 * DescribeCluster (60): cluster id, controller and brokers (KIP-700).
 *
 * Versions 0-2, flexible always; from 1 it may ask for controllers instead (KIP-919), from 2 for
 * fenced brokers too (KIP-1073).
 */
import { OWN_TAGS_FROM } from "../own_tags.ts";
import { array, bool, int16, int32, int8, message, nullableString, string, uuid } from "../schema.ts";

export const describeClusterRequest = message({
  name: "DescribeClusterRequest",
  apiKey: 60,
  type: "request",
  versions: "0-2",
  flexible: "0+",
  listeners: ["broker", "controller"],
  fields: () => ({
    includeClusterAuthorizedOperations: bool(),
    endpointType: int8({ versions: "1+", default: 1 }),
    includeFencedBrokers: bool({ versions: "2+" }),
  }),
});

export const describeClusterResponse = message({
  name: "DescribeClusterResponse",
  apiKey: 60,
  type: "response",
  versions: "0-2",
  flexible: "0+",
  fields: () => ({
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: nullableString({ default: null }),
    endpointType: int8({ versions: "1+", default: 1 }),
    clusterId: string(),
    controllerId: int32({ default: -1 }),
    brokers: array({
      brokerId: int32(),
      host: string(),
      port: int32(),
      rack: nullableString({ default: null }),
      isFenced: bool({ versions: "2+" }),
    }),
    clusterAuthorizedOperations: int32({ default: -0x8000_0000 }),
    /** Millrace's own: the ID under which the broker writes to its tiered store. Zero while it may not write. */
    storeId: uuid({ tag: OWN_TAGS_FROM }),
    /** Millrace's own: the brokers that have a machine.name. */
    machines: array({ brokerId: int32(), name: string() }, { tag: OWN_TAGS_FROM + 1 }),
    /** Millrace's own: the brokers that `serve --brokers` has added to a first one. */
    furtherBrokers: array({ brokerId: int32(), firstId: int32() }, { tag: OWN_TAGS_FROM + 2 }),
    /** Millrace's own: the client may not describe some topics, so Metadata does not show the whole cluster. */
    hasHiddenTopics: bool({ default: false, tag: OWN_TAGS_FROM + 3 }),
  }),
});
