import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Net, Socket, SocketHandler } from "../../io/net.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import {
  WAITING_BYTES_MAX,
  WAITING_MS_TOLD,
  WAITING_TOLD_MS,
  WAITING_TOTAL_BYTES_MAX,
} from "./broker_limits.ts";
import { AddressLimits, CreationRate, addressKey } from "./connection_limits.ts";
import type { ConnectionLimits } from "./connection_limits.ts";
import { HeldConnection } from "./held_connection.ts";
import { WaitingConnection } from "./waiting_connection.ts";
import type { WaitingRoom } from "./waiting_connection.ts";

/** One who was let in, for the counts. */
export interface Visitor {
  readonly address: string;
  readonly listener: string;
  /** It has one of the connections that are reserved for peers, and counts toward no limit. */
  readonly isReserved: boolean;
}

/** The other nodes of a cluster. */
export interface Peers {
  /** Connections that they may need. */
  connectionsMax(): number;
  /** By the first bytes of a connection. Null: more are needed. */
  isPeer(start: Uint8Array): boolean | null;
}

export interface AdmissionOptions {
  readonly net: Net;
  readonly clock: Clock;
  readonly logger: Logger;
  /** That of the moment: limits may change while running. */
  readonly config: () => ConnectionLimits;
  readonly listeners: readonly string[];
  /** Begins to serve a connection, which is counted already. */
  readonly serve: (socket: Socket, visitor: Visitor) => SocketHandler;
  /** Closes so many of those who have been idle for longest, but for visitors of one listener. */
  readonly closeIdlest: (count: number, spared: string | null) => void;
  /** How long a connection of this address is held, to be closed then; 0: it is welcome. */
  readonly heldMs?: (address: string) => number;
  readonly peers?: Peers | undefined;
}

/** The part of the descriptors for connections that may be reserved for peers. */
const RESERVED_SHARE = 1 / 8;
/** How long a connection on a reserved descriptor has to show that it is a peer's. */
const PROBATION_MS_MAX = 5_000;
const NO_DESCRIPTORS = "the process may not open more files";

/** Connections over an address's quota that are held before they are closed; more are closed at once. */
const HELD_CONNECTIONS_MAX = 1_000;
const COUNT = "max.connections";
const RATE = "max.connection.creation.rate";

/**
 * Admission: which new connections are served at once, which wait, and which are turned away.
 *
 *   new -> turned away: too many of its address, or no descriptors left
 *       -> waits in its listener's queue, unanswered, while max.connections or the rate is reached
 *       -> in
 *
 * As with Kafka, where the listener that accepts stands still, a client sees a broker that takes its time,
 * and not one that refuses. And as there, the listener of the brokers among themselves is held up only by its
 * own limits, if there is another one: an administrator gets in that way, and who was idle for longest goes.
 *
 * A peer that would wait, or find no descriptor, gets a reserved connection when its first request arrives.
 *
 * Invariants:
 *  A1  of one listener, who came first is served first
 *  A2  `#visitors` counts who was let in and has not left, by listener and by address
 *
 * Owner: the Server. Errors: none.
 */
export class Admission implements WaitingRoom {
  readonly #options: AdmissionOptions;
  readonly #addressLimits: AddressLimits;
  readonly #queues = new Map<string, Set<WaitingConnection>>();
  #waitingBytes = 0;
  #visitorCount = 0;
  readonly #byListener = new Map<string, number>();
  readonly #byAddress = new Map<string, number>();
  readonly #rate = new CreationRate();
  readonly #ratesByListener = new Map<string, CreationRate>();
  /** Since the last sweep, by reason: a flood is told in one line. */
  readonly #turnedAway = new Map<string, number>();
  readonly #held = new Set<HeldConnection>();
  /** On reserved descriptors, and not yet known to be peers; the oldest first. */
  readonly #onProbation = new Set<WaitingConnection>();
  #reservedCount = 0;
  #waitToldAt = -Infinity;
  #cancelTimer: Cancel | null = null;
  #isLettingIn = false;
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

  /** For `Net`: null turns the connection away. */
  arrive(socket: Socket, listener: string): SocketHandler | null {
    const queue = this.#queues.get(listener)!;
    const hasReserve = this.#reservedCount < this.#reservedMax;
    if (hasReserve && this.#isFull) return this.#putOnProbation(socket, listener);
    if (this.#isTurnedAway(socket.remoteAddress)) return null;
    const heldMs = this.#options.heldMs?.(socket.remoteAddress) ?? 0;
    if (heldMs > 0) return this.#hold(socket, heldMs);
    if (queue.size === 0 && this.#obstacle(listener) === null) return this.#enter(socket, listener);
    const waiting = new WaitingConnection(this, socket, listener, this.#nowMs);
    waiting.delayHandshake();
    queue.add(waiting);
    this.#planNext();
    return waiting;
  }

  #putOnProbation(socket: Socket, listener: string): SocketHandler {
    const [oldest] = this.#onProbation;
    if (this.#reservedCount + this.#onProbation.size >= this.#reservedMax) this.#endProbation(oldest!);
    const waiting = new WaitingConnection(this, socket, listener, this.#nowMs);
    this.#onProbation.add(waiting);
    return waiting;
  }

  #endProbation(waiting: WaitingConnection): void {
    this.#onProbation.delete(waiting);
    this.#noteTurnedAway(NO_DESCRIPTORS);
    waiting.socket.close();
  }

  identify(waiting: WaitingConnection, start: Uint8Array): boolean {
    const isPeer = this.#reservedCount < this.#reservedMax && this.#options.peers!.isPeer(start);
    if (isPeer === true) {
      const { listener, socket } = waiting;
      this.gone(waiting);
      this.#reservedCount++;
      const visitor = { address: socket.remoteAddress, listener, isReserved: true };
      waiting.enter(this.#options.serve(socket, visitor));
    } else if (isPeer === false && this.#onProbation.has(waiting)) this.#endProbation(waiting);
    return isPeer !== null;
  }

  get #reservedMax(): number {
    const { net, peers } = this.#options;
    return Math.min(peers?.connectionsMax() ?? 0, Math.floor(net.connectionsMax * RESERVED_SHARE));
  }

  /** Clients have all their descriptors. Half of those stay with the ones that are served. */
  get #isFull(): boolean {
    const forClients = this.#options.net.connectionsMax - this.#reservedMax;
    const waiting = this.waitingCount;
    return this.#visitorCount + waiting >= forClients || waiting >= forClients / 2;
  }

  #noteTurnedAway(reason: string): void {
    this.#turnedAway.set(reason, (this.#turnedAway.get(reason) ?? 0) + 1);
  }

  #hold(socket: Socket, heldMs: number): SocketHandler | null {
    this.#noteTurnedAway("connection_creation_rate is reached");
    if (this.#held.size >= HELD_CONNECTIONS_MAX) return null;
    const held = new HeldConnection(socket, this.#options.clock, heldMs, () => this.#held.delete(held));
    this.#held.add(held);
    return held;
  }

  left(visitor: Visitor): void {
    if (visitor.isReserved) this.#reservedCount--;
    else this.#count(visitor, -1);
    this.#letIn();
  }

  hold(bytes: number, ownBytes: number): boolean {
    this.#waitingBytes += bytes;
    return ownBytes <= WAITING_BYTES_MAX && this.#waitingBytes <= WAITING_TOTAL_BYTES_MAX;
  }

  gone(waiting: WaitingConnection): void {
    this.#onProbation.delete(waiting);
    this.#queues.get(waiting.listener)!.delete(waiting);
  }

  /** Limits may have changed, and what happened since the last time is told. */
  sweep(): void {
    const { closeIdlest, config, logger } = this.#options;
    const excess = this.#visitorCount - config().number(COUNT);
    if (excess > 0) closeIdlest(excess, this.#sparedListener);
    this.#letIn();
    for (const waiting of this.#onProbation) {
      if (this.#nowMs - waiting.sinceMs > PROBATION_MS_MAX) this.#endProbation(waiting);
    }
    for (const [reason, count] of this.#turnedAway) {
      logger.warn(`connections were refused: ${reason}`, { count });
    }
    this.#turnedAway.clear();
    this.#tellWaiting();
  }

  /** Nobody is let in any more. */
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

  #isTurnedAway(address: string): boolean {
    const reason = this.#refusal(address);
    if (reason !== null) this.#noteTurnedAway(reason);
    return reason !== null;
  }

  /** Why one more connection from this address is too many, or null. */
  #refusal(address: string): string | null {
    const { config } = this.#options;
    if (this.#isFull) return NO_DESCRIPTORS;
    const ofAddress = this.#byAddress.get(addressKey(address)) ?? 0;
    return ofAddress < this.#addressLimits.of(address, config()) ? null : "max.connections.per.ip is reached";
  }

  /** The config for which a connection to this listener has to wait now, or null. */
  #obstacle(listener: string): string | null {
    const config = this.#options.config();
    const ofListener = this.#byListener.get(listener) ?? 0;
    if (ofListener >= (config.listenerNumber(listener, COUNT) ?? Infinity)) return `${COUNT} of ${listener}`;
    if (this.#rateWaitMs(listener) > 0) return RATE;
    const isSpared = listener === this.#sparedListener;
    return isSpared || this.#visitorCount < config.number(COUNT) ? null : COUNT;
  }

  /** Until neither the listener's rate nor that of all forbids it. */
  #rateWaitMs(listener: string): number {
    const config = this.#options.config();
    const now = this.#nowMs;
    const own = config.listenerNumber(listener, RATE);
    const ownMs = own === null ? 0 : this.#ratesByListener.get(listener)!.waitMs(own, now);
    if (listener === this.#sparedListener) return ownMs;
    return Math.max(ownMs, this.#rate.waitMs(config.number(RATE), now));
  }

  /** That of the brokers among themselves, where clients have another one. */
  get #sparedListener(): string | null {
    if (this.#queues.size < 2) return null;
    const config = this.#options.config();
    return config.effectiveText("inter.broker.listener.name") ??
      config.effectiveText("security.inter.broker.protocol");
  }

  #enter(socket: Socket, listener: string): SocketHandler {
    const visitor = { address: socket.remoteAddress, listener, isReserved: false };
    this.#ratesByListener.get(listener)!.take();
    if (listener !== this.#sparedListener) this.#rate.take();
    this.#count(visitor, 1);
    return this.#options.serve(socket, visitor);
  }

  /** A2. */
  #count({ address, listener }: Visitor, delta: number): void {
    const key = addressKey(address);
    const ofAddress = (this.#byAddress.get(key) ?? 0) + delta;
    if (ofAddress === 0) this.#byAddress.delete(key);
    else this.#byAddress.set(key, ofAddress);
    this.#byListener.set(listener, (this.#byListener.get(listener) ?? 0) + delta);
    this.#visitorCount += delta;
  }

  #letIn(): void {
    // Whoever comes in may leave at once, and so call for the next.
    if (this.#isLettingIn || this.#isStopped) return;
    this.#isLettingIn = true;
    try {
      for (let next = this.#next(); next !== null; next = this.#next()) {
        const { listener, socket } = next;
        this.#queues.get(listener)!.delete(next);
        if (this.#isTurnedAway(socket.remoteAddress)) socket.close();
        else next.enter(this.#enter(socket, listener));
      }
    } finally {
      this.#isLettingIn = false;
    }
    this.#planNext();
  }

  /** Who has waited for longest among the first of those listeners that may let somebody in. */
  #next(): WaitingConnection | null {
    let next: WaitingConnection | null = null;
    for (const [listener, [first]] of this.#queues) {
      if (first === undefined || (next !== null && next.sinceMs <= first.sinceMs)) continue;
      if (this.#obstacle(listener) === null) next = first;
    }
    return next;
  }

  /** A place is free when somebody leaves; for the rate the time must come. */
  #planNext(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    let waitMs = Infinity;
    for (const [listener, queue] of this.#queues) {
      const ofListener = queue.size === 0 ? 0 : this.#rateWaitMs(listener);
      if (ofListener > 0) waitMs = Math.min(waitMs, ofListener);
    }
    if (waitMs < Infinity) this.#cancelTimer = this.#options.clock.after(waitMs, () => this.#letIn());
  }

  /** Listeners at which somebody waits for a place for long. */
  *problems(): Generator<Problem, void, undefined> {
    for (const [listener, [first]] of this.#queues) {
      if (first === undefined || this.#nowMs - first.sinceMs < WAITING_MS_TOLD) continue;
      const reason = `new connections to ${listener} wait: ${this.#obstacle(listener)} is reached`;
      yield { kind: "connections_wait", reason };
    }
  }

  #tellWaiting(): void {
    const now = this.#nowMs;
    if (now - this.#waitToldAt < WAITING_TOLD_MS) return;
    for (const [listener, [first]] of this.#queues) {
      if (first === undefined || now - first.sinceMs < WAITING_MS_TOLD) continue;
      const reason = this.#obstacle(listener);
      this.#options.logger.warn(`new connections wait: ${reason} is reached`, { count: this.waitingCount });
      this.#waitToldAt = now;
      return;
    }
  }
}
