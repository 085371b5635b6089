/**
 * Fetch (1), versions 4-18: batches from the given offsets on, as they lie in the segment files.
 *
 * Its stages, and what it waits for in each, are in ../fetch/stage.ts.
 *
 * - Partitions are served in order: the first with records gives one whole batch at least, whatever the
 *   limits (KIP-74); later ones get what is left of `maxBytes`, itself at most `fetch.max.bytes`.
 * - It is answered when there are minBytes, its limits leave out a partition's records, or a partition has an error or
 *   diverged from the client (KIP-595); and with what there is when maxWaitMs have passed, the peer ended its side, or
 *   the broker stops.
 * - Sessions (KIP-227) from version 7: an incremental response leaves out partitions without news. Topic
 *   ids instead of names from version 13.
 * - read_committed ends at the last stable offset and names aborted transactions.
 * - A leader epoch that is not this broker's is FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH (KIP-320).
 * - From version 11 on a consumer may read from a follower, too. Where `replica.selector.class` says so, a
 *   leader sends it to one in its rack, with `preferredReadReplica` in the place of records (KIP-392).
 * - A follower is given what is written, committed or not, and acknowledges by its offset what is below.
 *   One that is no replica of the partition is UNKNOWN_LEADER_EPOCH: its metadata may be newer than ours.
 *   Its next fetch on the same connection ends the wait of the one before: it has more partitions to name.
 */
import { fetchRequest } from "../../../core/wire/api/01_fetch.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { copyFrame } from "../../../core/wire/frame_splitter.ts";
import { decodeInSteps } from "../../../core/wire/step_codec.ts";
import { DECODED_AT_ONCE_BYTES_MAX } from "../../net/broker_limits.ts";
import { decodeBody, failCall } from "../call.ts";
import type { Call, ServedApi } from "../call.ts";
import { FetchCall } from "../fetch/fetch_call.ts";
import { draftSession } from "../fetch/terms.ts";
import { requestTurn } from "../turns.ts";

export const fetch: ServedApi = {
  api: findApi(fetchRequest.apiKey)!,
  isPipelined: true,
  serve(call, frame, bodyAt) {
    call.holdsBytes = false;
    const isAtOnce = frame.length <= DECODED_AT_ONCE_BYTES_MAX && call.caller.fetchHold === undefined;
    if (isAtOnce) new FetchCall(call).begin(decodeBody(fetchRequest, call, frame, bodyAt));
    else beginInTurns(call, copyFrame(frame).bytes.subarray(bodyAt - frame.start));
  },
};

/** For a large request, and those behind it: they must reach their session in order. */
function beginInTurns(call: Call, body: Uint8Array): void {
  const {
    caller,
    services: { clock },
    version,
  } = call;
  const fetchCall = new FetchCall(call);
  const begin = async (): Promise<void> => {
    const request = await requestTurn(clock).finish(decodeInSteps(fetchRequest, version, body, 0, body.length));
    const draft = await requestTurn(clock).finish(draftSession(call, request));
    if (fetchCall.stage === "decoding") fetchCall.begin(request, draft);
  };
  const hold: Promise<void> = (caller.fetchHold ?? Promise.resolve())
    .then(begin)
    .catch((error: unknown) => failCall(call, error))
    .then(() => {
      if (caller.fetchHold === hold) caller.fetchHold = undefined;
    });
  caller.fetchHold = hold;
}
