import type { Slot } from "../../../native/reactor.ts";
import { Command, ShardEvent } from "../../../native/shard.ts";
import type { TcpEvents, TcpStream } from "../tcp_stream.ts";
import { connectSocket } from "./connecting.ts";
import { FrameReceiver } from "./frame_receiver.ts";
import { BULK_BYTES_MIN, Outbox } from "./outbox.ts";
import type { Poller, Member, Reactor } from "./reactor.ts";
import type { Slab } from "./slabs.ts";

/** Reads are small, because bytes read before a frame's length is known need an extra copy. */
const READ_BYTES_MAX = 48 * 1024;

/**
 * ReactorStream: an outgoing framed connection, used mainly for fetches. The loop's shard sends, and receives the
 * start of each response. The rest of a long one is read directly into one buffer, under load by a network thread.
 *
 * Owner: the caller of `connect`, until `close`, `reset` or `onEnd`. Errors: an exception from `onData` closes it.
 */
export class ReactorStream implements TcpStream, Member {
  readonly #reactor: Reactor;
  readonly #fd: number;
  readonly #slot: Slot;
  readonly #outbox: Outbox;
  readonly #events: TcpEvents;
  readonly #receiver: FrameReceiver;
  /** The poller that reads the socket. */
  #poller: Poller;
  /** Writes that did not fit in the outbox. */
  #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #drainWaiters: (() => void)[] = [];
  /** The number of outstanding ShardEvent.STOPPED events, or null while the stream is open. */
  #stops: number | null = null;

  private constructor(reactor: Reactor, fd: number, events: TcpEvents) {
    this.#reactor = reactor;
    this.#fd = fd;
    this.#events = events;
    this.#receiver = new FrameReceiver((bytes) => {
      if (this.#stops === null) events.onData(bytes);
    });
    this.#slot = reactor.join(this, fd, false);
    this.#slot.limitReads(READ_BYTES_MAX);
    this.#poller = reactor.loop;
    this.#outbox = new Outbox(reactor, this.#slot);
    reactor.command(reactor.loop, Command.READ, this.#slot);
  }

  /** Rejects like `connectSocket`. */
  static connect(reactor: Reactor, address: string, port: number, events: TcpEvents): Promise<TcpStream> {
    return connectSocket(reactor, address, port, (fd) => new ReactorStream(reactor, fd, events));
  }

  // Receiving

  onData(slab: Slab, at: number, count: number): void {
    this.#guarded(() => this.#receiver.received(slab.bytes!.subarray(at, at + count)));
    const { missing } = this.#receiver;
    if (missing === null || this.#stops !== null) return;
    this.#slot.setTarget(missing);
    const reactor = this.#reactor;
    if (missing.length < BULK_BYTES_MIN || reactor.socketThreads === 0 || !reactor.isSpread) return;
    reactor.command(reactor.loop, Command.STOP, this.#slot);
    // The loop's shard must stop reading before another shard starts.
    if (reactor.loop.shard.submit()) this.#poller = reactor.nextThread(reactor.socketThreads);
    reactor.command(this.#poller, Command.READ, this.#slot);
  }

  get heldBytes(): number {
    const { longBytes } = this.#receiver;
    return longBytes === 0 || this.#stops !== null ? 0 : longBytes - this.#slot.targetLeft;
  }

  #filled(): void {
    if (this.#poller.shard.isThread) {
      this.#poller = this.#reactor.loop;
      this.#reactor.command(this.#poller, Command.READ, this.#slot);
    }
    this.#guarded(() => this.#receiver.filled());
  }

  giveBack(bytes: Uint8Array): void {
    this.#receiver.giveBackLater(bytes);
  }

  // Sending

  get pendingBytes(): number {
    return this.#stops === null ? this.#queuedBytes + this.#outbox.pendingBytes : 0;
  }

  drained(): Promise<void> {
    if (this.pendingBytes === 0) return Promise.resolve();
    return new Promise((resolve) => this.#drainWaiters.push(resolve));
  }

  write(bytes: Uint8Array): void {
    if (this.#stops !== null || bytes.length === 0) return;
    this.#queue.push(bytes);
    this.#queuedBytes += bytes.length;
    this.#send();
  }

  /** Synchronously passes as much to the kernel as it accepts, so a `close` may follow. */
  #send(): void {
    const outbox = this.#outbox;
    const { loop } = this.#reactor;
    while (!outbox.watch() && this.#queue.length > 0) {
      const bytes = this.#queue[0]!;
      const taken = outbox.next.addBytes(bytes, 0, bytes.length);
      if (taken === bytes.length) this.#queue.shift();
      else this.#queue[0] = bytes.subarray(taken);
      this.#queuedBytes -= taken;
      outbox.start(loop, false);
      loop.shard.submit();
    }
    if (this.#drainWaiters.length > 0 && this.pendingBytes === 0) this.#wakeDrainWaiters();
  }

  #sent(): void {
    this.#outbox.ended();
    if (this.#stops === null) this.#send();
  }

  #wakeDrainWaiters(): void {
    for (const wake of this.#drainWaiters.splice(0)) wake();
  }

  flush(): void {}

  flushed(): void {}

  onEvent(kind: ShardEvent): void {
    if (kind === ShardEvent.SENT) this.#sent();
    else if (kind === ShardEvent.STOPPED) this.#stopped();
    else if (kind === ShardEvent.FILLED && this.#stops === null) this.#filled();
    else this.#end(null);
  }

  // Ending

  close(): void {
    this.#end(null);
  }

  reset(): void {
    if (this.#stops === null) this.#reactor.calls.resetOnClose(this.#fd);
    this.#end(null);
  }

  #end(error: Error | null): void {
    if (this.#stops !== null) return;
    this.#stops = this.#outbox.cancel() ? 2 : 1;
    this.#reactor.command(this.#poller, Command.STOP_AND_TELL, this.#slot);
    this.#reactor.letGo();
    this.#queue = [];
    this.#wakeDrainWaiters();
    this.#events.onEnd(error);
  }

  #stopped(): void {
    if (--this.#stops! > 0) return;
    this.#outbox.ended();
    this.#reactor.native.close(this.#fd);
    this.#reactor.leave(this.#slot, false);
  }

  #guarded(callback: () => void): void {
    try {
      if (this.#stops === null) callback();
    } catch (error) {
      this.#end(error as Error);
    }
  }
}
