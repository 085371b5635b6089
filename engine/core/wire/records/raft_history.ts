/** Millrace's own messages about the history of a Raft log. See cluster/raft/history/history.ts. */
import { array, bool, int32, int64, message, string, struct, uint16, uint32, uuid } from "../schema.ts";

const span = {
  epoch: int32(),
  startOffset: int64(),
  endOffset: int64(),
  stamp: uint32(),
  voterIds: array(int32()),
} as const;

const history = {
  committed: array(span),
  uncommitted: array(span),
  seedSource: uint32(),
  voterIds: array(int32()),
} as const;

/** The value of the tagged field `history` in the quorum's requests. */
export const raftHistoryMessage = message({
  name: "RaftHistory",
  type: "data",
  versions: "0",
  flexible: "0+",
  fields: () => history,
});

/** The value of the tagged field `holder` in a Fetch response. See cluster/raft/history/holder_check.ts. */
export const raftHolderMessage = message({
  name: "RaftHolder",
  type: "data",
  versions: "0",
  flexible: "0+",
  fields: () => ({
    nodeId: int32(),
    processId: uuid(),
    history: struct(history),
    addresses: array({ host: string(), port: uint16() }),
  }),
});

export const raftHistoryFile = message({
  name: "RaftHistoryFile",
  type: "data",
  versions: "0",
  flexible: "0+",
  fields: () => ({ ...history, owner: string(), voterStatus: string(), lacksVote: bool({ default: false, tag: 0 }) }),
});
