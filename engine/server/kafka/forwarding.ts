import { decode, decodeFrom } from "../../core/wire/codec.ts";
import { responseHeaderVersion } from "../../core/wire/apis.ts";
import { joinFrame } from "../../core/wire/frame_splitter.ts";
import type { Frame } from "../../core/wire/frame_splitter.ts";
import { responseHeader } from "../../core/wire/headers.ts";
import { Reader } from "../../core/wire/reader.ts";
import { REQUEST_HEAP_BYTES_MAX } from "../../core/wire/wire_limits.ts";
import type { Writer } from "../../core/wire/writer.ts";
import type { AlteredResource } from "../../cluster/metadata/plans/plan_configs.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { mayAskForTokens } from "../../core/model/principal.ts";
import type { RemoteController } from "../../cluster/store/remote_controller.ts";
import type { NodeCall, NodeServices, Reply, ServedApi } from "./call.ts";
import { MessageReply, failCall } from "./call.ts";
import { configRequest } from "./broker_configs.ts";
import { requesterOf } from "./requester.ts";

/** The API as a broker serves it whose controller is another process: most as they are. */
export function besideController<S extends NodeServices>(
  served: ServedApi<S>,
  controller: RemoteController,
): ServedApi<S> {
  if (served.isForwarded !== true) return served;
  const isOfTokens = served.api.name.endsWith("DelegationToken");
  return {
    ...served,
    serve(call, frame, bodyAt) {
      // Refused here: Kafka's controller leaves it to the broker to see that the client has logged in.
      if (isOfTokens && !mayAskForTokens(call.principal)) return served.serve(call, frame, bodyAt);
      const configs = configRequest(call, frame, bodyAt);
      const refused = configs?.refused ?? [];
      if (configs?.isForThisBroker === true) served.serve(call, frame, bodyAt);
      else if (refused.length === 0) void forward(call, bytesOf(frame), controller);
      else if (configs!.rest === null) call.answer(refusal(call, refused));
      else void forward(call, configs!.rest, controller, refused);
    },
  };
}

function bytesOf(frame: Frame): Uint8Array {
  const { bytes, end, start } = joinFrame(frame);
  return bytes.slice(start, end);
}

/** `refused`: resources whose configs are not to be altered; they are told beside the controller's answer. */
async function forward(
  call: NodeCall,
  bytes: Uint8Array,
  controller: RemoteController,
  refused: readonly AlteredResource[] = [],
): Promise<void> {
  try {
    const answer = await controller.forward({ ...requesterOf(call), bytes });
    const reader = new Reader(answer, 0, answer.length, REQUEST_HEAP_BYTES_MAX);
    decodeFrom(responseHeader, responseHeaderVersion(call.api, call.version), reader);
    // The controller does not make anybody wait: the client is connected here.
    const told = decode(call.api.response, call.version, answer, reader.at, answer.length);
    call.throttle((told as { readonly throttleTimeMs?: number }).throttleTimeMs ?? 0);
    if (refused.length === 0) return call.answer(new ForwardedReply(answer.subarray(reader.at)));
    const { responses } = told as { readonly responses: readonly AlteredResource[] };
    call.answer(refusal(call, [...responses, ...refused]));
  } catch (error) {
    if (!(error instanceof KafkaError)) return failCall(call, error);
    const fields = { api: call.api.name, client: call.clientId };
    call.services.logger.warn(`a request was not forwarded: ${error.message}`, fields);
    call.caller.abort("the controller does not respond"); // the client asks again
  }
}

/** Both requests that alter configs are answered alike. */
function refusal({ api }: NodeCall, responses: readonly AlteredResource[]): Reply {
  return new MessageReply(api.response, { throttleTimeMs: 0, responses });
}

/** The body of another node's answer. */
class ForwardedReply implements Reply {
  readonly #body: Uint8Array;

  constructor(body: Uint8Array) {
    this.#body = body;
  }

  writeBody(writer: Writer): void {
    writer.raw(this.#body);
  }
}
