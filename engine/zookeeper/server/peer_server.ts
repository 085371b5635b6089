/** The port on which the servers of an ensemble reach each other. It serves Raft's requests and no others. */
import { FORWARDED_WRITE_API, RAFT_APIS } from "../../cluster/raft/voters/quorum_table.ts";
import type { FindQuorum, QuorumApi, ServedQuorum } from "../../cluster/raft/voters/quorum_table.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { describeError } from "../../core/model/errors.ts";
import { apiVersionsRequest, apiVersionsResponse } from "../../core/wire/api/18_api_versions.ts";
import { findApi, isSupported, requestHeaderVersion, responseHeaderVersion } from "../../core/wire/apis.ts";
import { decode, decodeFrom, encodeInto } from "../../core/wire/codec.ts";
import { checkExpectedNode } from "../../core/wire/expected_node.ts";
import type { NodeIdentity } from "../../core/wire/expected_node.ts";
import { joinFrame } from "../../core/wire/frame_splitter.ts";
import type { Frame } from "../../core/wire/frame_splitter.ts";
import { requestHeader, responseHeader } from "../../core/wire/headers.ts";
import { Reader } from "../../core/wire/reader.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import { WireError } from "../../core/wire/wire_error.ts";
import { FRAME_PREFIX_BYTES } from "../../core/wire/wire_limits.ts";
import type { Writer } from "../../core/wire/writer.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Net, Socket } from "../../io/net.ts";
import { Connection } from "../../server/net/connection.ts";
import type { ConnectionHost } from "../../server/net/connection.ts";
import type { Exchange } from "../../server/net/exchange.ts";
import { Server } from "../../server/net/server.ts";
import { connectionLimits, listenOn } from "./listening.ts";
import type { Port } from "./listening.ts";

const LISTENER = "QUORUM";
const REQUEST_BYTES_MAX = 8 * 1024 * 1024;
const LIMITS = { requestBytesMax: REQUEST_BYTES_MAX, connectionsMax: 0, connectionsOfAddressMax: 0 };
const IDLE_MS_MAX = 600_000;
const STOP_RESPONSES_MS_MAX = 1_000;

function apisOf(self: NodeIdentity): readonly QuorumApi[] {
  const apiVersions: QuorumApi = {
    request: apiVersionsRequest,
    response: apiVersionsResponse,
    respond(_, request: ValueOf<typeof apiVersionsRequest>) {
      const errorCode = checkExpectedNode(request, self);
      const apiKeys = (errorCode === ErrorCode.NONE ? apis : []).map(({ request: { apiKey, versions } }) => ({
        apiKey,
        minVersion: versions.first,
        maxVersion: versions.last,
      }));
      return { errorCode, apiKeys };
    },
  };
  const apis: readonly QuorumApi[] = [FORWARDED_WRITE_API, apiVersions, ...RAFT_APIS];
  return apis;
}

export interface PeerServerOptions {
  readonly net: Net;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly self: NodeIdentity;
  readonly quorum: ServedQuorum;
}

/** Owner: the node, until `stop`. Errors: `listen` throws UsageError. */
export class PeerServer {
  readonly #server: Server<PeerConnection>;

  constructor(options: PeerServerOptions) {
    const limits = connectionLimits(LIMITS, IDLE_MS_MAX);
    const apis = apisOf(options.self);
    this.#server = new Server({
      ...options,
      listeners: [LISTENER],
      config: () => limits,
      connect: (host, socket) => new PeerConnection(host, socket, apis, options.quorum),
      onSweep() {},
    });
  }

  listen(port: Port): void {
    listenOn(this.#server, LISTENER, port);
  }

  stop(): Promise<void> {
    return this.#server.stop(STOP_RESPONSES_MS_MAX);
  }
}

class PeerConnection extends Connection {
  readonly #host: ConnectionHost;
  readonly #apis: readonly QuorumApi[];
  readonly #find: FindQuorum;

  constructor(host: ConnectionHost, socket: Socket, apis: readonly QuorumApi[], quorum: ServedQuorum) {
    super(host, socket);
    this.#host = host;
    this.#apis = apis;
    this.#find = () => quorum;
  }

  protected override isPipelined(): boolean {
    return false;
  }

  protected override dispatch(frame: Frame): Exchange {
    const { bytes, end, start } = joinFrame(frame);
    // A copy, because the leader keeps forwarded entries beyond its response.
    const own = new Uint8Array(bytes.subarray(start, end));
    const reader = new Reader(own, 0, own.length, REQUEST_BYTES_MAX);
    const { correlationId, requestApiKey, requestApiVersion: version } = decode(requestHeader, 1, own);
    const api = findApi(requestApiKey);
    const served = this.#apis.find(({ request }) => request.apiKey === requestApiKey);
    if (api === undefined || served === undefined || !isSupported(api, version)) {
      throw new WireError("UNKNOWN_API", `API key ${requestApiKey} in version ${version} is not served here`);
    }
    decodeFrom(requestHeader, requestHeaderVersion(api, version), reader);
    const request = decodeFrom(served.request, version, reader);
    const call = {
      header: { frameBytes: own.length + FRAME_PREFIX_BYTES },
      takenUpAt: this.#host.sweptAt,
      reply: null as object | null,
      isDoneWithBytes: true,
      holdsBytes: false,
      streamAt: 0,
      onHurry: null,
      onAbandoned: null,
      writeAnswer(writer: Writer): void {
        writer.beginFrame();
        encodeInto(writer, responseHeader, responseHeaderVersion(api, version), { correlationId });
        encodeInto(writer, served.response, version, { throttleTimeMs: 0, ...this.reply });
        writer.endFrame();
      },
    };
    const finish = (reply: object): void => {
      call.reply = reply;
      this.answered(call);
    };
    const reply = served.respond(this.#find, request as never, version);
    if (reply instanceof Promise) reply.then(finish, (error: Error) => this.#fail(error));
    else finish(reply);
    return call;
  }

  #fail(error: Error): void {
    this.#host.logger.error("a request of another server has failed", { reason: describeError(error) });
    this.abort(error.message);
  }

  protected override onTurnEnded(): void {}

  protected override onColdRead(): void {}

  protected override onClosed(): void {}
}
