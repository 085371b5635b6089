import { readInt16 } from "../../core/base/int64.ts";
import { ANONYMOUS } from "../../core/model/principal.ts";
import type { Principal } from "../../core/model/principal.ts";
import type { Frame } from "../../core/wire/frame_splitter.ts";
import type { Socket } from "../../io/net.ts";
import { Connection } from "../net/connection.ts";
import type { ConnectionHost } from "../net/connection.ts";
import type { Permissions } from "../security/authorizer.ts";
import type { Caller, Endpoint, Login, NodeCall, NodeServices } from "./call.ts";
import type { PoolKey } from "../net/request_memory.ts";

/** Where the frames of a connection go: the Router, or an Authenticator in front of it. */
export interface Dispatcher {
  readonly services: NodeServices;
  /** Whether later requests may be dispatched while one of this key has no response yet. */
  isPipelined(apiKey: number): boolean;
  /** Reads the header and runs the handler. Null: the request was refused, and the connection is closed. */
  dispatch(caller: Caller, frame: Frame): NodeCall | null;
  /** The connection has closed. */
  closed?(): void;
}

/** A connection that speaks Kafka's protocol, with what handlers keep about its client. */
export class KafkaConnection extends Connection<NodeCall> implements Caller {
  readonly endpoint: Endpoint;
  /** Set once by authentication, before any request is handled that depends on it. */
  principal: Principal = ANONYMOUS;
  login: Login | null = null;
  produceHold: Promise<void> | null = null;
  fetchHold: Promise<void> | undefined = undefined;
  permissions: Permissions | null = null;
  #closeActions: Map<string, () => void> | null = null;
  readonly #dispatcher: Dispatcher;
  /** The client id of the last request. */
  #clientId: string | null = null;

  constructor(host: ConnectionHost, socket: Socket, endpoint: Endpoint, dispatcher: Dispatcher) {
    super(host, socket);
    this.endpoint = endpoint;
    this.#dispatcher = dispatcher;
  }

  onceClosed(owner: string, action: () => void): void {
    (this.#closeActions ??= new Map()).set(owner, action);
  }

  override poolOf(head: Uint8Array): PoolKey {
    return this.#dispatcher.services.poolOf?.(head) ?? null;
  }

  protected override isPipelined({ bytes, end, start }: Frame): boolean {
    return end - start >= 2 && this.#dispatcher.isPipelined(readInt16(bytes, start));
  }

  protected override dispatch(frame: Frame): NodeCall | null {
    const call = this.#dispatcher.dispatch(this, frame);
    if (call !== null) this.#clientId = call.clientId;
    return call;
  }

  protected override onTurnEnded(beganAtMs: number): void {
    const { clock, quotas } = this.#dispatcher.services;
    if (quotas !== null) quotas.worked(this, this.#clientId, clock.monotonicMs() - beganAtMs);
  }

  protected override onColdRead(): void {
    this.#dispatcher.services.requestMeter?.readCold();
  }

  protected override onClosed(): void {
    for (const action of this.#closeActions?.values() ?? []) action();
    this.#closeActions = null;
    this.#dispatcher.closed?.();
  }
}
