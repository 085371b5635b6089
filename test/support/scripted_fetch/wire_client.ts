import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { findApi, requestHeaderVersion, responseHeaderVersion } from "../../../engine/core/wire/apis.ts";
import { decodeExactly, encode } from "../../../engine/core/wire/codec.ts";
import { requestHeader } from "../../../engine/core/wire/headers.ts";
import type { InputOf, ValueOf } from "../../../engine/core/wire/schema.ts";
import type { SimulatedPeer } from "../simulated/net_simulated.ts";

export type Request = InputOf<typeof fetchRequest>;
export type Response = ValueOf<typeof fetchResponse>;
export type Asked = Request["topics"][number]["partitions"][number];

export const TOPIC = "t";
const API = findApi(fetchRequest.apiKey)!;

/** Sends fetches for one topic over a simulated socket, and decodes what comes back. */
export class WireClient {
  readonly peer: SimulatedPeer;
  /** What has arrived of the next response. */
  received = Buffer.alloc(0);
  readonly #version: number;
  readonly #topicId: Uuid;
  #sentCount = 0;
  #answeredCount = 0;

  constructor(peer: SimulatedPeer, version: number, topicId: Uuid) {
    this.peer = peer;
    this.#version = version;
    this.#topicId = topicId;
  }

  send(partitions: readonly Asked[], fields: Pick<Request, "maxWaitMs" | "minBytes"> & Partial<Request>): void {
    const version = this.#version;
    const header = encode(requestHeader, requestHeaderVersion(API, version), {
      requestApiKey: API.key,
      requestApiVersion: version,
      correlationId: this.#sentCount++,
      clientId: "script",
    });
    const topics = partitions.length === 0 ? [] : [{ topic: TOPIC, topicId: this.#topicId, partitions }];
    const body = encode(fetchRequest, version, { topics, forgottenTopicsData: [], ...fields });
    const frame = Buffer.concat([Buffer.alloc(4), header, body]);
    frame.writeInt32BE(frame.length - 4);
    this.peer.send(frame);
  }

  /** Reads what the socket holds, and no more of what follows. */
  receiveSome(): void {
    this.received = Buffer.concat([this.received, this.peer.read()]);
  }

  /** Reads all that the broker sends now. Returns the responses that are complete. */
  receive(): Response[] {
    while (this.peer.available > 0) this.receiveSome();
    const responses: Response[] = [];
    while (this.received.length >= 4 && this.received.length >= 4 + this.received.readInt32BE()) {
      const frame = this.received.subarray(0, 4 + this.received.readInt32BE());
      if (frame.readInt32BE(4) !== this.#answeredCount++) throw new Error("a response to another request");
      const bodyAt = 8 + responseHeaderVersion(API, this.#version);
      responses.push(decodeExactly(fetchResponse, this.#version, frame, bodyAt));
      this.received = this.received.subarray(frame.length);
    }
    return responses;
  }
}
