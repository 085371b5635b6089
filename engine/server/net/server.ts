import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { WireError } from "../../core/wire/wire_error.ts";
import { Writer } from "../../core/wire/writer.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { ListenOptions, Listener, Net, Socket } from "../../io/net.ts";
import { Admission } from "./admission.ts";
import type { AdmissionOptions, AdmittedConnection } from "./admission.ts";
import { REFUSALS_TOLD_MS, SWEEP_MS } from "./broker_limits.ts";
import type { Connection, ConnectionHost } from "./connection.ts";
import type { Exchange } from "./exchange.ts";
import { RequestMemory } from "./request_memory.ts";
import type { Standing } from "./reserve.ts";
import { memoryBudget } from "../../io/memory_budget.ts";
import type { MemoryBudget } from "../../core/config/broker_config_memory.ts";

export interface ServerOptions<Served extends Connection> extends Pick<
  AdmissionOptions,
  "authenticates" | "config" | "heldMs" | "listeners" | "peers"
> {
  readonly net: Net;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The protocol: makes the connection that handles the frames of an admitted socket. */
  readonly connect: (host: Server<Served>, socket: Socket, listener: string) => Served;
  /** The protocol's own periodic work. */
  readonly onSweep: (nowMs: MonotonicMs) => void;
}

/** What handlers and metrics see of a server's memory. */
export type ServerMemory = Readonly<
  Pick<Server<Connection>, "budget" | "isResponseMemoryFull" | "requestMemory" | "responseBytes">
>;

const NEVER = -Infinity as MonotonicMs;

/**
 * Listens, admits connections, bounds their memory, enforces their timeouts, and drains them. It is
 * protocol-independent: each protocol supplies its own Connection subclass.
 *
 *   listener -> admission -> connection -> the protocol's handlers
 *
 * Owner: a broker or a controller, until `stop`. Errors: `listen` throws NetError; afterwards a failure ends
 * a connection, never the server.
 */
export class Server<Served extends Connection> implements ConnectionHost {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly writer = new Writer();
  readonly frameBytesMax: number;
  readonly budget: MemoryBudget;
  readonly requestMemory: RequestMemory;
  responseBytes = 0;
  sweptAt: MonotonicMs;

  readonly #options: ServerOptions<Served>;
  readonly #admission: Admission;
  readonly #listeners: Listener[] = [];
  readonly abandonedWrites = new Set<Exchange>();
  readonly #connections = new Map<Served, AdmittedConnection>();
  /** Bad requests by kind: when one was last logged, and how many were suppressed since. */
  readonly #refusals = new Map<string, { toldAt: MonotonicMs; untold: number }>();
  readonly #cancelSweep: Cancel;
  #allClosed: (() => void) | null = null;

  constructor(options: ServerOptions<Served>) {
    this.#options = options;
    this.clock = options.clock;
    this.logger = options.logger;
    this.budget = memoryBudget(options.config());
    this.requestMemory = new RequestMemory(this.budget.requestBytes, () => {
      for (const connection of [...this.connections]) connection.updateReading();
    });
    this.frameBytesMax = options.config().number("socket.request.max.bytes");
    this.sweptAt = this.clock.monotonicMs();
    this.#admission = new Admission({
      ...options,
      serve: (socket, admitted) => {
        const connection = options.connect(this, socket, admitted.listener);
        this.#connections.set(connection, admitted);
        this.requestMemory.connectionCount = this.#connections.size;
        connection.updateReading();
        return connection;
      },
      closeIdlest: (count, spared) => this.#closeIdlest(count, spared),
    });
    this.#cancelSweep = this.clock.every(SWEEP_MS, () => this.#sweep());
  }

  /** `name` is one of the `listeners` of the options. */
  listen(name: string, options: Omit<ListenOptions, "accept">): Listener {
    const accept = (socket: Socket) => this.#admission.arrive(socket, name);
    const listener = this.#options.net.listen({ ...options, accept, logger: this.logger });
    this.#listeners.push(listener);
    return listener;
  }

  /** Accepts no more, sends the responses in flight for up to `drainMsMax`, and closes every connection. */
  async stop(drainMsMax: number): Promise<void> {
    for (const listener of this.#listeners) listener.stop();
    const allClosed = new Promise<void>((resolve) => {
      this.#allClosed = resolve;
    });
    this.#admission.stop();
    for (const connection of [...this.connections]) connection.end();
    if (this.#connections.size > 0) {
      const cancel = this.clock.after(drainMsMax, () => {
        for (const connection of [...this.connections]) connection.close();
      });
      await allClosed;
      cancel();
    }
    this.#cancelSweep();
  }

  get connections(): Iterable<Served> {
    return this.#connections.keys();
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  /** Clients that have connected and wait for admission. */
  get waitingCount(): number {
    return this.#admission.waitingCount;
  }

  get isResponseMemoryFull(): boolean {
    return this.responseBytes > this.budget.responseBytes;
  }

  problems(): Iterable<Problem> {
    return this.#admission.problems();
  }

  /** Closes a reserved connection whose client turns out to be no peer. Returns whether the connection stays. */
  authenticated(connection: Served, standingOf: (connection: Served) => Standing): boolean {
    const admitted = this.#connections.get(connection);
    if (admitted?.isReserved !== true || this.#admission.decide(admitted, standingOf(connection))) return true;
    connection.abort("it is reserved for brokers");
    return false;
  }

  // --- ConnectionHost ------------------------------------------------------------------------------

  closed(connection: Connection): void {
    const admitted = this.#connections.get(connection as Served);
    this.#connections.delete(connection as Served);
    this.requestMemory.connectionCount = this.#connections.size;
    if (admitted !== undefined) this.#admission.left(admitted);
    if (this.#connections.size === 0) this.#allClosed?.();
  }

  refused(peer: string, error: WireError): void {
    const refusal = this.#refusals.get(error.code) ?? { toldAt: NEVER, untold: 0 };
    this.#refusals.set(error.code, refusal);
    if (this.sweptAt - refusal.toldAt < REFUSALS_TOLD_MS) {
      refusal.untold++;
      return;
    }
    refusal.toldAt = this.sweptAt;
    this.logger.warn(`closing a connection: ${error.message}`, { peer, reason: error.code });
  }

  #closeIdlest(count: number, spared: string | null): void {
    [...this.#connections]
      .filter(([, { isReserved, listener }]) => listener !== spared && !isReserved)
      .map(([connection]) => connection)
      .sort((one, other) => one.activeAt - other.activeAt)
      .slice(0, count)
      .forEach((connection) => connection.abort("max.connections is exceeded, and it was idle for longest"));
  }

  #logRefusals(): void {
    for (const [reason, refusal] of this.#refusals) {
      if (refusal.untold === 0 || this.sweptAt - refusal.toldAt < REFUSALS_TOLD_MS) continue;
      this.logger.warn("more connections were closed for bad requests", { reason, count: refusal.untold });
      refusal.toldAt = this.sweptAt;
      refusal.untold = 0;
    }
  }

  #sweep(): void {
    this.sweptAt = this.clock.monotonicMs();
    const idleMsMax = this.#options.config().number("connections.max.idle.ms");
    for (const connection of [...this.connections]) connection.sweep(this.sweptAt, idleMsMax);
    for (const call of this.abandonedWrites) {
      call.expiry?.onSweep(this.sweptAt);
      if (call.reply !== null) this.abandonedWrites.delete(call);
    }
    this.#relieve();
    this.#admission.sweep();
    this.#options.onSweep(this.sweptAt);
    this.#logRefusals();
  }

  /** Disconnects clients that hold memory which others need, and that make no progress. */
  #relieve(): void {
    for (const stuck of this.requestMemory.sweep(this.sweptAt) as Served[]) {
      if (!stuck.hurry()) this.#drop(stuck, "stuck requests fill the request memory", stuck.bufferedBytes);
    }
    if (!this.isResponseMemoryFull) return;
    const unread = (connection: Served): number => connection.unreadBytes(this.sweptAt);
    const shareBytes = this.budget.responseBytes / this.connectionCount;
    const stalled = [...this.connections].filter((connection) => unread(connection) > shareBytes);
    for (const connection of stalled.sort((one, other) => unread(other) - unread(one))) {
      if (!this.isResponseMemoryFull) return;
      this.#drop(connection, "unread responses fill the response memory", unread(connection));
    }
  }

  #drop(connection: Served, reason: string, bytes: number): void {
    this.logger.warn(`${reason}: closing a connection`, { peer: connection.remoteAddress, bytes });
    connection.close();
  }
}
