/**
 * AddRaftVoter (80), versions 0-1; RemoveRaftVoter (81), version 0: the quorum is fixed (kraft.version 0),
 * which is UNSUPPORTED_VERSION once the request itself is in order (KIP-853). A node that wants to join this
 * one asks by AddRaftVoter, too (core/model/opening.ts).
 */
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { OPENING_LISTENER } from "../../../core/model/opening.ts";
import { addRaftVoterRequest, addRaftVoterResponse } from "../../../core/wire/api/80_add_raft_voter.ts";
import {
  removeRaftVoterRequest, removeRaftVoterResponse,
} from "../../../core/wire/api/81_remove_raft_voter.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { servedApi } from "../call.ts";
import type { Call } from "../call.ts";

interface VoterRequest {
  readonly clusterId: string | null;
  readonly voterId: number;
  readonly voterDirectoryId: Uuid;
}

export const addRaftVoter = servedApi(
  findApi(addRaftVoterRequest.apiKey),
  addRaftVoterRequest,
  addRaftVoterResponse,
  (request, call) => {
    const refusal = voterRefusal(request, call);
    if (refusal !== null) return refusal;
    const { openToOthers, store } = call.services;
    const wish = request.listeners.find(({ name }) => name === OPENING_LISTENER);
    if (wish !== undefined && openToOthers !== undefined && request.voterId === store.nodeId) {
      const reachedHost = call.caller.endpoint.host;
      return answerOpening(openToOthers({ askedHost: wish.host, reachedHost, sparedPort: wish.port }));
    }
    const [listener = "CONTROLLER"] = store.config.list("controller.listener.names");
    if (!request.listeners.some(({ name }) => name === listener)) {
      return refused(ErrorCode.INVALID_REQUEST, `The voter has no listener ${listener}`);
    }
    return FIXED_QUORUM;
  },
);

export const removeRaftVoter = servedApi(
  findApi(removeRaftVoterRequest.apiKey),
  removeRaftVoterRequest,
  removeRaftVoterResponse,
  (request, call) => voterRefusal(request, call) ?? FIXED_QUORUM,
);

const FIXED_QUORUM = refused(ErrorCode.UNSUPPORTED_VERSION, "The voters are fixed: kraft.version is 0");

async function answerOpening(opened: Promise<void>) {
  try {
    await opened;
    return { errorCode: ErrorCode.NONE, errorMessage: null };
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return refused(ErrorCode.INVALID_CONFIG, error.message);
  }
}

function voterRefusal({ clusterId, voterId, voterDirectoryId }: VoterRequest, { services: { store } }: Call) {
  if (clusterId !== null && clusterId !== store.clusterId) {
    const text = `This is the cluster ${store.clusterId}, not ${clusterId}`;
    return refused(ErrorCode.INCONSISTENT_CLUSTER_ID, text);
  }
  if (voterId < 0 || voterDirectoryId === ZERO_UUID) {
    return refused(ErrorCode.INVALID_REQUEST, "A voter has a number and a directory id");
  }
  return null;
}

function refused(errorCode: ErrorCode, errorMessage: string) {
  return { errorCode, errorMessage };
}
