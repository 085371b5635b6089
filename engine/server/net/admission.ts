import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Net, Socket, SocketHandler } from "../../io/net.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import { WAITING_BYTES_MAX, WAITING_MS_TOLD, WAITING_TOLD_MS, WAITING_TOTAL_BYTES_MAX } from "./broker_limits.ts";
import { AddressLimits, CreationRate, addressKey } from "./connection_limits.ts";
import type { ConnectionLimits } from "./connection_limits.ts";
import { HeldConnection } from "./held_connection.ts";
import { Reserve } from "./reserve.ts";
import type { Peers, Standing } from "./reserve.ts";
import { WaitingConnection } from "./waiting_connection.ts";
import type { AdmissionQueue } from "./waiting_connection.ts";

/** An admitted connection, as the limits count it. */
export interface AdmittedConnection {
  readonly address: string;
  readonly listener: string;
  readonly socket: Socket;
  /** It has one of the connections that are reserved for peers, and counts toward no limit. */
  readonly isReserved: boolean;
}

export interface AdmissionOptions {
  readonly net: Net;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the current limits, which can change at run time. */
  readonly config: () => ConnectionLimits;
  readonly listeners: readonly string[];
  /** Begins to serve a connection, which is counted already. */
  readonly serve: (socket: Socket, admitted: AdmittedConnection) => SocketHandler;
  /** Closes the `count` longest-idle connections, except those of the `spared` listener. */
  readonly closeIdlest: (count: number, spared: string | null) => void;
  /** Returns how long to hold a connection from this address before closing it, or 0 to accept it. */
  readonly heldMs?: (address: string) => number;
  readonly peers?: Peers | undefined;
  /** Whether the listener's clients authenticate, after which the server calls `decide`. */
  readonly authenticates?: (listener: string) => boolean;
}

/** The part of the descriptors for connections that may be reserved for peers. */
const RESERVED_SHARE = 1 / 8;
/** How long a connection on a reserved descriptor has to send its first request. */
const PROBATION_MS_MAX = 5_000;
const NO_DESCRIPTORS = "the process may not open more files";
const NO_PEER = "a limit is reached, and a client with a broker's client id has not authenticated as a broker";

/** Connections over an address's quota that are held before they are closed; more are closed at once. */
const HELD_CONNECTIONS_MAX = 1_000;
const COUNT = "max.connections";
const RATE = "max.connection.creation.rate";

/**
 * Decides whether a new connection is admitted, queued or rejected.
 *
 *   new -> rejected: too many from its address, or no descriptors left
 *       -> waits in its listener's queue, unanswered, while max.connections or the rate is reached
 *       -> admitted
 *
 * As in Kafka, whose acceptor blocks, a queued client sees a slow broker rather than a refusal. Also as in Kafka, the
 * inter-broker listener obeys only its own limits if there is another listener: an administrator can connect there, and
 * the longest-idle connection is closed instead.
 *
 * A peer that would wait, or find no descriptor, gets a connection of the `Reserve` when its first request arrives.
 *
 * Invariants:
 *  A1  each listener admits connections in FIFO order
 *  A2  `#byListener` and `#byAddress` count the admitted connections that are still open, except reserved ones
 *
 * Owner: the Server. Errors: none.
 */
export class Admission implements AdmissionQueue {
  readonly #options: AdmissionOptions;
  readonly #addressLimits: AddressLimits;
  readonly #queues = new Map<string, Set<WaitingConnection>>();
  #waitingBytes = 0;
  #admittedCount = 0;
  readonly #byListener = new Map<string, number>();
  readonly #byAddress = new Map<string, number>();
  readonly #rate = new CreationRate();
  readonly #ratesByListener = new Map<string, CreationRate>();
  /** Rejections since the last sweep, by reason, so that a flood produces one log line. */
  readonly #rejections = new Map<string, number>();
  readonly #held = new Set<HeldConnection>();
  /** On reserved descriptors, and yet to send a first request; the oldest first. */
  readonly #onProbation = new Set<WaitingConnection>();
  readonly #reserve = new Reserve();
  #waitLoggedAt = -Infinity;
  #cancelTimer: Cancel | null = null;
  #isAdmitting = false;
  #isStopped = false;

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#addressLimits = new AddressLimits((host) => options.net.resolve(host));
    for (const listener of options.listeners) {
      this.#queues.set(listener, new Set());
      this.#ratesByListener.set(listener, new CreationRate());
    }
  }

  get waitingCount(): number {
    let count = 0;
    for (const queue of this.#queues.values()) count += queue.size;
    return count;
  }

  /** The accept callback for `Net`. Null rejects the connection. */
  arrive(socket: Socket, listener: string): SocketHandler | null {
    const queue = this.#queues.get(listener)!;
    if (this.#hasReserve(listener) && this.#isFull) return this.#putOnProbation(socket, listener);
    if (this.#isRejected(socket.remoteAddress)) return null;
    const heldMs = this.#options.heldMs?.(socket.remoteAddress) ?? 0;
    if (heldMs > 0) return this.#hold(socket, heldMs);
    if (queue.size === 0 && this.#blockingLimit(listener) === null) return this.#enter(socket, listener);
    const waiting = new WaitingConnection(this, socket, listener, this.#nowMs);
    waiting.delayHandshake();
    queue.add(waiting);
    this.#planNext();
    return waiting;
  }

  #putOnProbation(socket: Socket, listener: string): SocketHandler {
    const [oldest] = this.#onProbation;
    if (this.#reserve.count + this.#onProbation.size >= this.#reservedMax) {
      if (oldest === undefined) this.#reserve.closeOldestClaim();
      else this.#endProbation(oldest);
    }
    const waiting = new WaitingConnection(this, socket, listener, this.#nowMs);
    this.#onProbation.add(waiting);
    return waiting;
  }

  #endProbation(waiting: WaitingConnection): void {
    this.#onProbation.delete(waiting);
    this.#countRejection(NO_DESCRIPTORS);
    waiting.socket.close();
  }

  identify(waiting: WaitingConnection, start: Uint8Array): boolean {
    const claims = this.#hasReserve(waiting.listener) && this.#options.peers!.claimsToBePeer(start);
    if (claims === true) this.#enterReserve(waiting);
    else if (claims === false && this.#onProbation.has(waiting)) this.#endProbation(waiting);
    return claims !== null;
  }

  #enterReserve(waiting: WaitingConnection): void {
    const { listener, socket } = waiting;
    this.gone(waiting);
    if (this.#reserve.count >= this.#reservedMax) this.#reserve.closeOldestClaim();
    this.#reserve.claim(socket);
    if (this.#options.authenticates?.(listener) !== true) this.#reserve.decide(socket, "peer", this.#reservedMax);
    waiting.enter(this.#options.serve(socket, { address: socket.remoteAddress, listener, socket, isReserved: true }));
  }

  /** Returns whether a reserved connection may stay, now that its client has authenticated. */
  decide({ socket }: AdmittedConnection, standing: Standing): boolean {
    const stays = this.#reserve.decide(socket, standing, this.#reservedMax);
    if (!stays) this.#countRejection(NO_PEER);
    return stays;
  }

  #hasReserve(listener: string): boolean {
    return listener === this.#options.peers?.listener && this.#reserve.keptCount < this.#reservedMax;
  }

  get #reservedMax(): number {
    const { net, peers } = this.#options;
    return Math.min(peers?.connectionsMax() ?? 0, Math.floor(net.connectionsMax * RESERVED_SHARE));
  }

  /** Whether the descriptors for clients are exhausted. Queued connections may use at most half of them. */
  get #isFull(): boolean {
    const forClients = this.#options.net.connectionsMax - this.#reservedMax;
    const waiting = this.waitingCount;
    return this.#admittedCount + waiting >= forClients || waiting >= forClients / 2;
  }

  #countRejection(reason: string): void {
    this.#rejections.set(reason, (this.#rejections.get(reason) ?? 0) + 1);
  }

  #hold(socket: Socket, heldMs: number): SocketHandler | null {
    this.#countRejection("connection_creation_rate is reached");
    if (this.#held.size >= HELD_CONNECTIONS_MAX) return null;
    const held = new HeldConnection(socket, this.#options.clock, heldMs, () => this.#held.delete(held));
    this.#held.add(held);
    return held;
  }

  left(admitted: AdmittedConnection): void {
    if (admitted.isReserved) this.#reserve.release(admitted.socket);
    else this.#count(admitted, -1);
    this.#admitWaiting();
  }

  hold(bytes: number, ownBytes: number): boolean {
    this.#waitingBytes += bytes;
    return ownBytes <= WAITING_BYTES_MAX && this.#waitingBytes <= WAITING_TOTAL_BYTES_MAX;
  }

  gone(waiting: WaitingConnection): void {
    this.#onProbation.delete(waiting);
    this.#queues.get(waiting.listener)!.delete(waiting);
  }

  /** Applies changed limits and logs the rejections since the last sweep. */
  sweep(): void {
    const { closeIdlest, config, logger } = this.#options;
    const excess = this.#admittedCount - config().number(COUNT);
    if (excess > 0) closeIdlest(excess, this.#sparedListener);
    this.#admitWaiting();
    for (const waiting of this.#onProbation) {
      if (this.#nowMs - waiting.sinceMs > PROBATION_MS_MAX) this.#endProbation(waiting);
    }
    for (const [reason, count] of this.#rejections) {
      logger.warn(`connections were refused: ${reason}`, { count });
    }
    this.#rejections.clear();
    this.#logWaiting();
  }

  /** Stops admission and closes the connections that are not admitted yet. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
    for (const held of [...this.#held]) held.close();
    for (const queue of [this.#onProbation, ...this.#queues.values()]) {
      for (const waiting of [...queue]) waiting.socket.close();
    }
  }

  get #nowMs(): MonotonicMs {
    return this.#options.clock.monotonicMs();
  }

  #isRejected(address: string): boolean {
    const reason = this.#refusal(address);
    if (reason !== null) this.#countRejection(reason);
    return reason !== null;
  }

  /** Returns the reason to reject another connection from this address, or null. */
  #refusal(address: string): string | null {
    const { config } = this.#options;
    if (this.#isFull) return NO_DESCRIPTORS;
    const ofAddress = this.#byAddress.get(addressKey(address)) ?? 0;
    return ofAddress < this.#addressLimits.of(address, config()) ? null : "max.connections.per.ip is reached";
  }

  /** Returns the name of the limit that currently blocks this listener, or null. */
  #blockingLimit(listener: string): string | null {
    const config = this.#options.config();
    const ofListener = this.#byListener.get(listener) ?? 0;
    if (ofListener >= (config.listenerNumber(listener, COUNT) ?? Infinity)) return `${COUNT} of ${listener}`;
    if (this.#rateWaitMs(listener) > 0) return RATE;
    const isSpared = listener === this.#sparedListener;
    return isSpared || this.#admittedCount < config.number(COUNT) ? null : COUNT;
  }

  /** Returns the time until both the listener's and the server's rate limits allow a connection. */
  #rateWaitMs(listener: string): number {
    const config = this.#options.config();
    const now = this.#nowMs;
    const own = config.listenerNumber(listener, RATE);
    const ownMs = own === null ? 0 : this.#ratesByListener.get(listener)!.waitMs(own, now);
    if (listener === this.#sparedListener) return ownMs;
    return Math.max(ownMs, this.#rate.waitMs(config.number(RATE), now));
  }

  /** The inter-broker listener, or null if there is only one listener. */
  get #sparedListener(): string | null {
    if (this.#queues.size < 2) return null;
    const config = this.#options.config();
    return config.effectiveText("inter.broker.listener.name") ?? config.effectiveText("security.inter.broker.protocol");
  }

  #enter(socket: Socket, listener: string): SocketHandler {
    const admitted = { address: socket.remoteAddress, listener, socket, isReserved: false };
    this.#ratesByListener.get(listener)!.take();
    if (listener !== this.#sparedListener) this.#rate.take();
    this.#count(admitted, 1);
    return this.#options.serve(socket, admitted);
  }

  /** Maintains A2. */
  #count({ address, listener }: AdmittedConnection, delta: number): void {
    const key = addressKey(address);
    const ofAddress = (this.#byAddress.get(key) ?? 0) + delta;
    if (ofAddress === 0) this.#byAddress.delete(key);
    else this.#byAddress.set(key, ofAddress);
    this.#byListener.set(listener, (this.#byListener.get(listener) ?? 0) + delta);
    this.#admittedCount += delta;
  }

  #admitWaiting(): void {
    // An admitted connection may close synchronously and re-enter this method.
    if (this.#isAdmitting || this.#isStopped) return;
    this.#isAdmitting = true;
    try {
      for (let next = this.#next(); next !== null; next = this.#next()) {
        const { listener, socket } = next;
        this.#queues.get(listener)!.delete(next);
        if (this.#isRejected(socket.remoteAddress)) socket.close();
        else next.enter(this.#enter(socket, listener));
      }
    } finally {
      this.#isAdmitting = false;
    }
    this.#planNext();
  }

  /** Returns the longest-waiting connection among the listeners that can admit one. */
  #next(): WaitingConnection | null {
    let next: WaitingConnection | null = null;
    for (const [listener, [first]] of this.#queues) {
      if (first === undefined || (next !== null && next.sinceMs <= first.sinceMs)) continue;
      if (this.#blockingLimit(listener) === null) next = first;
    }
    return next;
  }

  /** Only rate limits need a timer. Count limits are rechecked when a connection closes. */
  #planNext(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    let waitMs = Infinity;
    for (const [listener, queue] of this.#queues) {
      const ofListener = queue.size === 0 ? 0 : this.#rateWaitMs(listener);
      if (ofListener > 0) waitMs = Math.min(waitMs, ofListener);
    }
    if (waitMs < Infinity) this.#cancelTimer = this.#options.clock.after(waitMs, () => this.#admitWaiting());
  }

  /** Reports listeners where a connection has been queued for too long. */
  *problems(): Generator<Problem, void, undefined> {
    for (const [listener, [first]] of this.#queues) {
      if (first === undefined || this.#nowMs - first.sinceMs < WAITING_MS_TOLD) continue;
      const reason = `new connections to ${listener} wait: ${this.#blockingLimit(listener)} is reached`;
      yield { kind: "connections_wait", reason };
    }
  }

  #logWaiting(): void {
    const now = this.#nowMs;
    if (now - this.#waitLoggedAt < WAITING_TOLD_MS) return;
    for (const [listener, [first]] of this.#queues) {
      if (first === undefined || now - first.sinceMs < WAITING_MS_TOLD) continue;
      const reason = this.#blockingLimit(listener);
      this.#options.logger.warn(`new connections wait: ${reason} is reached`, { count: this.waitingCount });
      this.#waitLoggedAt = now;
      return;
    }
  }
}
