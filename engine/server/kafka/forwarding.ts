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
import { readInt32 } from "../../core/base/int64.ts";
import { bodyFields, shapeOf } from "../../core/wire/layout.ts";

/** Wraps an API to forward its requests to a remote controller. Most APIs are returned unchanged. */
export function withControllerRole<S extends NodeServices>(
  served: ServedApi<S>,
  controller: RemoteController,
): ServedApi<S> {
  if (served.isForwarded !== true) return served;
  const isOfTokens = served.api.name.endsWith("DelegationToken");
  return {
    ...served,
    serve(call, frame, bodyAt) {
      // The local handler rejects this: Kafka's controller relies on the broker to check authentication.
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

/** `refused` holds the config resources rejected locally. They are appended to the controller's response. */
async function forward(
  call: NodeCall,
  bytes: Uint8Array,
  controller: RemoteController,
  refused: readonly AlteredResource[] = [],
): Promise<void> {
  try {
    const response = await controller.forward({ ...requesterOf(call), bytes });
    if (call.api.name.endsWith("Acls")) await call.services.access?.authorizer.catchUp(call.services.clock);
    const reader = new Reader(response, 0, response.length, REQUEST_HEAP_BYTES_MAX);
    decodeFrom(responseHeader, responseHeaderVersion(call.api, call.version), reader);
    // This broker applies the controller's throttle time, because it has the client's connection.
    const body = response.subarray(reader.at);
    call.throttle(throttleTimeOf(call, body));
    if (refused.length === 0) return call.answer(new ForwardedReply(body));
    const { responses } = decode(call.api.response, call.version, body) as { responses: readonly AlteredResource[] };
    call.answer(refusal(call, [...responses, ...refused]));
  } catch (error) {
    if (!(error instanceof KafkaError)) return failCall(call, error);
    const fields = { api: call.api.name, client: call.clientId };
    call.services.logger.warn(`a request was not forwarded: ${error.message}`, fields);
    call.caller.abort("the controller does not respond"); // the client retries
  }
}

/** It leads the responses that can be large, such as that of CreateTopics, so those need not be decoded. */
function throttleTimeOf({ api: { response }, version }: NodeCall, body: Uint8Array): number {
  const [[firstName]] = bodyFields(response.fields, shapeOf(response, version));
  if (firstName === "throttleTimeMs") return readInt32(body, 0);
  return (decode(response, version, body) as { readonly throttleTimeMs?: number }).throttleTimeMs ?? 0;
}

/** AlterConfigs and IncrementalAlterConfigs responses have the same fields. */
function refusal({ api }: NodeCall, responses: readonly AlteredResource[]): Reply {
  return new MessageReply(api.response, { throttleTimeMs: 0, responses });
}

/** The body of another node's response. */
class ForwardedReply implements Reply {
  readonly #body: Uint8Array;

  constructor(body: Uint8Array) {
    this.#body = body;
  }

  writeBody(writer: Writer): void {
    writer.raw(this.#body);
  }
}
