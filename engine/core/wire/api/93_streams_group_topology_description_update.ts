/**
 * StreamsGroupTopologyDescriptionUpdate (93): a Streams member sends the processing graph of its topology (KIP-1331).
 *
 * Version 0, flexible.
 */
import { array, int16, int32, int8, message, nullableString, string, struct } from "../schema.ts";

const node = {
  name: string(),
  nodeType: int8(),
  sourceTopics: array(string()),
  sinkTopic: nullableString({ default: null }),
  stores: array(string()),
  successors: array(string()),
} as const;

export const topologyDescription = {
  subtopologies: array({ subtopologyId: string(), nodes: array(node) }),
  globalStores: array({ source: struct(node), processor: struct(node) }),
} as const;

export const streamsGroupTopologyDescriptionUpdateRequest = message({
  name: "StreamsGroupTopologyDescriptionUpdateRequest",
  apiKey: 93,
  type: "request",
  versions: "0",
  flexible: "0+",
  listeners: ["broker"],
  fields: () => ({
    groupId: string(),
    memberId: string(),
    topologyEpoch: int32(),
    topologyDescription: struct(topologyDescription),
  }),
});

export const streamsGroupTopologyDescriptionUpdateResponse = message({
  name: "StreamsGroupTopologyDescriptionUpdateResponse",
  apiKey: 93,
  type: "response",
  versions: "0",
  flexible: "0+",
  fields: () => ({ throttleTimeMs: int32(), errorCode: int16(), errorMessage: nullableString({ default: null }) }),
});
