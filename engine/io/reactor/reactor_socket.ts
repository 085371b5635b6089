import { errnoName } from "../../../native/errno.ts";
import type { Slot } from "../../../native/reactor.ts";
import { Command, ShardEvent } from "../../../native/shard.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { FileReader } from "../disk.ts";
import { LEAVING_BYTES_MAX, LEAVING_MS_MAX, HANDSHAKE_MS_MAX } from "../leaving.ts";
import type { LeavingCount } from "../leaving.ts";
import { FileTooShort, SLOW_HANDSHAKE, SOCKET_CLOSED, logReset } from "../net.ts";
import type { PeerIdentity, Recheck, Socket, SocketAddresses, SocketHandler } from "../net.ts";
import { Inbox } from "./inbox.ts";
import { BULK_BYTES_MIN, Outbox } from "./outbox.ts";
import type { ThreadCounts } from "../placement.ts";
import type { Poller, Member, Reactor } from "./reactor.ts";
import { SEND_BUFFER_BYTES } from "./send_buffers.ts";
import type { SendBufferUser } from "./send_buffers.ts";
import type { Slab } from "./slabs.ts";
import type { Logger } from "../logger.ts";

/**
 * A socket counts as the only active one after this many consecutive reads. Sending 1 MiB blocks the loop for 0.2 to
 * 0.4 ms, which must not delay another client that sends a hundred requests a second.
 */
const ALONE_MIN = 32;

/** Once a tick has produced this many response bytes, a thread sends the larger responses in parallel. */
const HELPED_TURN_BYTES_MIN = 192 * 1024;
const HELPED_BYTES_MIN = 4096;

const PEER_IS_GONE: ReadonlySet<string> = new Set(["ECONNRESET", "EPIPE", "ENOTCONN"]);

/** This node's end of a TLS connection. All calls require a slot that no shard is using. */
export interface TlsEnd {
  /** False: the connection cannot be served. */
  begin(slot: Slot, peer: string): boolean;
  /** Validates the peer after a handshake. Returns null if it is rejected. */
  admit(slot: Slot, peer: string): PeerIdentity | null;
  /** Reports a failed handshake. */
  tellRefusal(slot: Slot, peer: string): void;
  errorOf(slot: Slot): string | null;
  end(slot: Slot): void;
}

/** What the sockets of one listener share. */
export interface SocketHome {
  readonly reactor: Reactor;
  readonly leaving: LeavingCount;
  readonly tls: TlsEnd | null;
  readonly threads: ThreadCounts;
  readonly hasFixedReceiveBuffer: boolean;
  readonly logger: Logger | undefined;
}

/**
 *   open      the handler is attached
 *   leaving   closed by its owner: accepted output is still sent, input is dropped (see leaving.ts)
 *   closing   waiting for the shards to release the socket; then the descriptor is closed
 */
type Phase = "open" | "leaving" | "closing";

/**
 * ReactorSocket: an accepted connection, or that of a BorrowingStream. One poller reads it and runs its jobs, except
 * for bulk plaintext sends. It changes pollers only while no job is running, and after the old poller confirms the
 * stop.
 *
 * Owner: its listener's handler, until `close` or `onClose`. Errors: a handler exception resets the connection.
 */
export class ReactorSocket implements Socket, Member {
  readonly localAddress: string;
  readonly localPort: number;
  readonly remoteAddress: string;
  readonly remotePort: number;
  /** Undefined without TLS, and null until the handshake is over. */
  identity: PeerIdentity | null | undefined;
  readonly #home: SocketHome;
  readonly #reactor: Reactor;
  readonly #fd: number;
  readonly #slot: Slot;
  readonly #inbox: Inbox;
  readonly #outbox: Outbox;
  /** Null: its send buffer keeps its size. */
  readonly #bufferUser: SendBufferUser | null;
  #handler: SocketHandler | null = null;
  #phase: Phase = "open";
  #poller: Poller;
  /** The number of outstanding ShardEvent.STOPPED events. */
  #stops = 0;
  #isReading = false;
  #isPaused = false;
  #isDirty = false;
  #wantsWritable = false;
  /** True until the first bulk job after a read. */
  #isFirst = false;
  #hasEnded = false;
  #peerEnd: "open" | "untold" | "told" = "open";
  #hasTls = false;
  #isRefused = false;
  #droppedBytes = 0;
  #timer: ReturnType<typeof setTimeout> | null = null;

  /** Throws NativeError, in which case the caller still owns the descriptor. */
  constructor(home: SocketHome, addresses: SocketAddresses, fd: number, bufferUser: SendBufferUser | null) {
    const { reactor, threads, tls } = home;
    this.localAddress = addresses.localAddress;
    this.localPort = addresses.localPort;
    this.remoteAddress = addresses.remoteAddress;
    this.remotePort = addresses.remotePort;
    this.identity = tls === null ? undefined : null;
    this.#home = home;
    this.#reactor = reactor;
    this.#fd = fd;
    this.#bufferUser = bufferUser;
    this.#slot = reactor.join(this, fd, false);
    this.#inbox = new Inbox(reactor.slabs);
    this.#outbox = new Outbox(reactor, this.#slot);
    // A handshake takes a millisecond, so it runs on a network thread if there is one.
    this.#poller = tls === null ? this.#wantedPoller(reactor.loop) : reactor.nextThread(threads.forSockets);
  }

  /** A null handler rejects the connection. */
  attach(handler: SocketHandler | null): void {
    if (handler === null) return this.close();
    if (this.#phase !== "open") return;
    this.#handler = handler;
    if (this.#home.tls !== null) {
      this.#hasTls = this.#home.tls.begin(this.#slot, this.remoteAddress);
      if (!this.#hasTls) return this.abort();
      this.#timer = setTimeout(() => this.fail(SLOW_HANDSHAKE), HANDSHAKE_MS_MAX).unref();
    }
    this.#syncReading();
  }

  // Receiving

  onData(slab: Slab, at: number, count: number): void {
    if (this.#phase !== "open") return this.#drop(count);
    const mustWait = this.#isPaused || this.identity === null || this.#inbox.isHolding;
    if (mustWait) return this.#inbox.hold(this.#handler!, slab, at, count);
    this.#isFirst = true;
    if (this.#poller.shard.isThread !== this.#belongsOnThread) this.#move();
    try {
      this.#inbox.deliver(this.#handler!, slab, at, count);
    } catch (error) {
      this.fail(error);
    }
  }

  get isLending(): boolean {
    return this.#inbox.isLending;
  }

  giveBack(): void {
    if (this.#inbox.isLending) this.#inbox.giveBack(this.#handler!.neededBytes!);
  }

  keepReceived(): void {
    this.#inbox.keep();
  }

  readUntil(position: number): void {
    if (this.#phase === "closing") return;
    this.#slot.readUntil(position);
    // The shard may have stopped at the previous limit.
    const mayRead = this.#isReading && this.identity !== null;
    if (mayRead) this.#reactor.command(this.#poller, Command.READ, this.#slot);
  }

  clampWindow(bytes: number): void {
    if (this.#phase !== "open" || this.#home.hasFixedReceiveBuffer) return;
    this.#reactor.calls.clampReceiveWindow(this.#fd, bytes);
  }

  pause(): void {
    this.#isPaused = this.#phase === "open";
    this.#syncReading();
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#inbox.isHolding || this.#peerEnd === "untold") queueMicrotask(() => this.#catchUp());
    else this.#syncReading();
  }

  /** Delivers the data and the EOF that arrived while delivery was suspended. */
  #catchUp(): void {
    const mayDeliver = () => this.#phase === "open" && !this.#isPaused && this.identity !== null;
    this.#guarded(() => {
      while (mayDeliver() && this.#inbox.isHolding) this.#inbox.deliverHeld(this.#handler!);
      if (!mayDeliver() || this.#peerEnd !== "untold") return;
      this.#peerEnd = "told";
      this.#handler!.onEnd();
    });
    this.#syncReading();
    this.#closeIfDone();
  }

  #syncReading(): void {
    const isWanted = !this.#isPaused && this.#peerEnd === "open";
    const hasStarted = this.#handler !== null || this.#phase === "leaving";
    if (isWanted === this.#isReading || this.#stops > 0 || this.#phase === "closing" || !hasStarted) return;
    this.#isReading = isWanted;
    this.#reactor.command(this.#poller, isWanted ? Command.READ : Command.STOP, this.#slot);
  }

  // Sending

  get pendingBytes(): number {
    return this.#outbox.pendingBytes;
  }

  get holdsClosedFile(): boolean {
    const { files, next } = this.#outbox;
    return [...files, ...next.files].some(({ isClosed }) => isClosed);
  }

  write(bytes: Uint8Array, start: number, end: number): number {
    if (this.#phase !== "open" || this.#hasEnded) return SOCKET_CLOSED;
    const taken = this.#outbox.next.addBytes(bytes, start, end);
    this.#wrote(taken === end - start);
    this.#reactor.turnBytes += taken;
    return taken;
  }

  sendFile(
    head: Uint8Array,
    headBytes: number,
    file: FileReader,
    position: number,
    length: number,
    recheck?: Recheck,
  ): number {
    const taken = this.write(head, 0, headBytes);
    if (taken < headBytes) return taken;
    const isTaken = this.#outbox.addFile(file, position, length, recheck);
    this.#wrote(isTaken);
    return isTaken ? taken + length : taken;
  }

  #wrote(isWhole: boolean): void {
    this.#wantsWritable ||= !isWhole;
    if (this.#isDirty) return;
    this.#reactor.flushSoon(this);
    this.#isDirty = true;
  }

  flush(): void {
    this.#isDirty = false;
    this.#startJob(this.#wantsWritable || this.#hasEnded);
  }

  /** Starts the next job, unless it is empty or a stop, a handshake or another job is pending. */
  #startJob(isAwaited: boolean): void {
    const outbox = this.#outbox;
    if (outbox.next.length === 0 || this.#stops > 0 || this.identity === null || outbox.watch()) return;
    outbox.start(this.#pollerFor(outbox.next.sendBytes), isAwaited);
  }

  flushed(): void {
    this.#outbox.reclaim();
  }

  /**
   * The loop serves a lone reader fastest, because a thread adds a wake-up at the start and end of each job. That holds
   * only if no other client would be delayed and the kernel accepts the whole job at once.
   */
  #pollerFor(bytes: number): Poller {
    const reactor = this.#reactor;
    const isBulk = bytes >= BULK_BYTES_MIN;
    const hasBuffer = isBulk && this.#bufferUser !== null && reactor.sendBuffers.take(this.#bufferUser);
    if (this.#hasTls || this.#poller.shard.isThread) return this.#poller;
    const { forBulk } = this.#home.threads;
    if (!isBulk) {
      const isHelped = bytes >= HELPED_BYTES_MIN && reactor.turnBytes >= HELPED_TURN_BYTES_MIN;
      return isHelped ? reactor.nextThread(Math.min(1, forBulk)) : this.#poller;
    }
    const isAlone = reactor.served === this && reactor.servedInRow >= ALONE_MIN;
    const isForLoop = hasBuffer && isAlone && this.#isFirst && bytes <= SEND_BUFFER_BYTES;
    this.#isFirst = false;
    return isForLoop ? this.#poller : reactor.idlestThread(forBulk);
  }

  #sent(): void {
    this.#outbox.ended();
    if (this.#phase === "closing") return;
    this.#startJob(true);
    if (this.#wantsWritable) {
      this.#wantsWritable = false;
      this.#guarded(() => this.#handler?.onWritable());
    }
    this.#closeIfDone();
  }

  // Pollers

  get #belongsOnThread(): boolean {
    return this.#home.threads.forSockets > 0 && this.#reactor.isSpread;
  }

  #wantedPoller(current: Poller): Poller {
    if (!this.#belongsOnThread) return this.#reactor.loop;
    return current.shard.isThread ? current : this.#reactor.nextThread(this.#home.threads.forSockets);
  }

  /** If no thread can be started, this costs two commands for each read of a busy socket. */
  #move(): void {
    if (this.#stops === 0 && !this.#outbox.watch()) this.#requestStop();
  }

  #requestStop(): void {
    this.#stops++;
    this.#isReading = false;
    this.#reactor.command(this.#poller, Command.STOP_AND_TELL, this.#slot);
  }

  /** Called once all shards have released the socket. */
  #stopped(): void {
    if (this.#phase === "closing") return this.#free();
    if (this.identity === null) {
      this.#stopTimer();
      this.identity = this.#home.tls!.admit(this.#slot, this.remoteAddress);
      if (this.identity === null) return this.abort();
    }
    this.#poller = this.#wantedPoller(this.#poller);
    this.#startJob(true);
    this.#catchUp();
  }

  onEvent(kind: ShardEvent, value: number): void {
    try {
      this.#handle(kind, value);
    } catch (error) {
      this.fail(error);
    }
  }

  #handle(kind: ShardEvent, value: number): void {
    if (kind === ShardEvent.SENT) return this.#sent();
    if (kind === ShardEvent.STOPPED) return --this.#stops === 0 ? this.#stopped() : undefined;
    if (this.#phase === "closing") return;
    if (kind === ShardEvent.STALE) return void this.#outbox.resume().catch((error: Error) => this.#sendFailed(error));
    if (kind === ShardEvent.SECURED) return this.#requestStop();
    if (kind === ShardEvent.ENDED) {
      if (this.#peerEnd === "open") this.#peerEnd = "untold";
      return this.#catchUp();
    }
    this.#isRefused = kind === ShardEvent.REFUSED;
    const code = this.#isRefused ? "" : errnoName(value);
    const path = this.#outbox.files[0]?.path ?? "";
    const fault = code === "EIO" ? new DiskFault("sendfile", path, code) : null;
    if (code === "ENODATA" || fault !== null) return this.#sendFailed(fault ?? new FileTooShort());
    if (!this.#isRefused && !PEER_IS_GONE.has(code)) {
      return this.fail(path === "" ? code : `${code} while sending ${path}`);
    }
    this.abort();
  }

  #sendFailed(error: Error): void {
    this.#guarded(() => this.#handler?.onSendFailed?.(error));
    this.abort();
  }

  // Ending

  end(): void {
    if (this.#phase === "closing" || this.#hasEnded) return;
    this.#hasEnded = true;
    this.#outbox.next.addEnd();
    this.#wrote(true);
  }

  close(): void {
    if (this.#phase !== "open") return;
    // Before the handshake there is no response to lose.
    if (this.identity === null || !this.#home.leaving.begin()) return this.abort();
    // A peer that was already sent EOF has had time to close.
    const wasEndSent = this.#hasEnded && this.pendingBytes === 0;
    this.end();
    this.#phase = "leaving";
    this.#isPaused = false;
    this.readUntil(Infinity);
    this.#syncReading();
    this.#timer = setTimeout(() => this.#release(), wasEndSent ? 0 : LEAVING_MS_MAX).unref();
    this.#detach();
    this.#closeIfDone();
  }

  /** Logs the reason, and resets the connection. */
  fail(reason: unknown): void {
    logReset(this.#home.logger, this.remoteAddress, reason);
    this.abort();
  }

  /** Closes immediately, even if the peer sees a reset. */
  abort(): void {
    if (this.#phase === "closing") return;
    // A reset could overtake the alert that tells the peer why.
    if (!this.#isRefused) this.#reactor.calls.resetOnClose(this.#fd);
    this.#release();
  }

  #drop(count: number): void {
    this.#droppedBytes += count;
    if (this.#droppedBytes > LEAVING_BYTES_MAX) this.#release();
  }

  #closeIfDone(): void {
    const isPeerEndHandled = this.#peerEnd === "told" || (this.#peerEnd === "untold" && this.#phase === "leaving");
    if (this.#hasEnded && isPeerEndHandled && this.#outbox.next.length === 0 && !this.#outbox.watch()) this.#release();
  }

  #release(): void {
    const phase = this.#phase;
    if (phase === "closing") return;
    this.#phase = "closing";
    this.#stopTimer();
    if (this.#outbox.cancel()) this.#stops++;
    this.#requestStop();
    if (phase === "leaving") this.#home.leaving.end();
    else this.#detach();
  }

  #detach(): void {
    const handler = this.#handler;
    this.#handler = null;
    this.#inbox.close();
    this.#reactor.letGo();
    this.#guarded(() => handler?.onClose());
  }

  #free(): void {
    const reactor = this.#reactor;
    this.#outbox.ended();
    if (this.#isRefused) this.#home.tls!.tellRefusal(this.#slot, this.remoteAddress);
    const tlsError = this.identity == null ? null : this.#home.tls!.errorOf(this.#slot);
    if (tlsError !== null) logReset(this.#home.logger, this.remoteAddress, `TLS failed (${tlsError})`);
    if (this.#hasTls) this.#home.tls!.end(this.#slot);
    if (this.#bufferUser !== null) reactor.sendBuffers.leave(this.#bufferUser);
    reactor.native.close(this.#fd);
    reactor.leave(this.#slot, false);
  }

  #stopTimer(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  #guarded(callback: () => void): void {
    try {
      callback();
    } catch (error) {
      this.fail(error);
    }
  }
}
