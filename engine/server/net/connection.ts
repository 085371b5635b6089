import { assert } from "../../core/base/assert.ts";
import { FILE_CLOSED } from "../../io/disk.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Socket, SocketHandler } from "../../io/net.ts";
import { DiskFault, describeError } from "../../core/model/errors.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Frame } from "../../core/wire/frame_splitter.ts";
import { FrameSplitter, copyFrame } from "../../core/wire/frame_splitter.ts";
import { WireError } from "../../core/wire/wire_error.ts";
import { FRAME_PREFIX_BYTES } from "../../core/wire/wire_limits.ts";
import { Writer } from "../../core/wire/writer.ts";
import type { Logger } from "../../io/logger.ts";
import {
  CONNECTION_ANSWER_BYTES_MAX,
  CONNECTION_REQUEST_BYTES_MAX,
  FLUSH_BYTES_MAX,
  PARKED_MS_MIN,
  REQUESTS_IN_FLIGHT_MAX,
  REQUESTS_PER_CLOCK_CHECK,
  STALL_MS_MIN,
  TURN_MS_MAX,
} from "./broker_limits.ts";
import { checkDeadlines, newProgress } from "./connection_deadlines.ts";
import type { ConnectionFacts, Deadline, Progress } from "./connection_deadlines.ts";
import { NEXT_STAGES, takesRequests } from "./connection_stage.ts";
import type { ConnectionStage } from "./connection_stage.ts";
import { FileHole, NO_ANSWER } from "./exchange.ts";
import type { Exchange } from "./exchange.ts";
import { ReadMeter } from "./read_meter.ts";
import type { MeteredConnection } from "./read_meter.ts";
import type { PoolKey, RequestMemory } from "./request_memory.ts";
import { SENDABLE_RANGES } from "../../storage/read/verify_range.ts";
import { Sender } from "./sender.ts";

const ABORT_REASONS: Readonly<Record<Exclude<Deadline, "linger" | "deleted file">, string>> = {
  "slow request": "a request arrives too slowly",
  "unread response": "the peer does not read",
  "incomplete request": "a request is incomplete",
  idle: "idle",
};

/** What the connections of a server share. */
export interface ConnectionHost {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Answers are encoded here and copied only when the socket does not take them. */
  readonly writer: Writer;
  readonly frameBytesMax: number;
  /** The time of the last sweep: coarse, for deadlines. */
  readonly sweptAt: MonotonicMs;
  readonly requestMemory: RequestMemory;
  /** Writes whose connections have closed. They go on, and their deadlines still hold. */
  readonly abandonedWrites: Set<Exchange>;
  /** Memory of unsent responses. Each connection adds its own. */
  responseBytes: number;
  closed(connection: Connection): void;
  /** A connection ends because of the bytes that it sent. */
  refused(peer: string, error: WireError): void;
}

/**
 * Connection: one socket of one client, carrying frames with a length prefix. A subclass is the protocol: how
 * a frame is handled, and what may be pipelined.
 *
 *   bytes in -> splitter -> calls (in order of arrival) -> answers in the same order -> sender
 *
 *   calls   | answered | pending | answered | ...     only the answered ones at the front leave
 *           first
 *
 * Invariants:
 *  C1  answers leave in the order of the requests
 *  C2  pipelined requests are taken up while earlier requests are unanswered; any other request waits
 *      for all before it and holds up what follows, so at most one large answer exists per connection
 *  C3  while answers wait for a slow reader, no request is taken up: memory stays bounded
 *  C4  the bytes of a request count until it is answered, those of an unfinished frame until it is whole
 *  C5  a pipelined request is done with its bytes when it is answered; any other gets bytes of its own
 *
 * Owner: the Server. Concurrency: handlers may answer at any time; what is answered within one turn
 * leaves in one write. Errors: bad bytes, deadlines and broken answers end the connection, nothing else.
 */
export abstract class Connection<Call extends Exchange = Exchange>
  implements SocketHandler, MeteredConnection {
  readonly #host: ConnectionHost;
  readonly #socket: Socket;
  readonly #splitter: FrameSplitter;
  readonly #sender: Sender;
  readonly #meter: ReadMeter;
  readonly openedAt: MonotonicMs;

  /** Only `#enter` changes it. */
  #stage: ConnectionStage = "open";
  #calls: Call[] = [];
  #first = 0;
  /** A frame that has to wait for its turn (C2), and chunks that came before reading stopped. */
  #held: Frame | null = null;
  #chunks: Uint8Array[] = [];
  #heldBytes = 0;
  #heldBytesMax = Infinity;
  /** The part of `#heldBytes` that is in logs. */
  #appendedBytes = 0;
  /** This connection's part of the host's `responseBytes`. */
  #responseBytes = 0;
  /** Of the whole stream: how much has come, and how much of it was taken up. */
  #receivedBytes = 0;
  #takenUpBytes = 0;
  /** The last call taken up is not a pipelined one (C2). */
  #isBarrier = false;
  #isStreaming = false;
  #isPaused = false;
  /** The splitter may have whole frames left. */
  #hasFrames = false;
  #isRunning = false;
  #runPlanned = false;
  #turnPlanned = false;
  /** Until then no request is taken up: the client is over a quota. */
  #mutedUntil = 0;
  #cancelMute: Cancel | null = null;

  #receivedAt: MonotonicMs;
  /** When bytes last arrived, or reading resumed. */
  #heardAt: MonotonicMs;
  #frames = 0;
  #progress: Progress;

  constructor(host: ConnectionHost, socket: Socket) {
    this.#host = host;
    this.#socket = socket;
    this.openedAt = host.clock.monotonicMs();
    this.#splitter = new FrameSplitter(host.frameBytesMax);
    this.#meter = new ReadMeter(host.requestMemory, this, this.#splitter, socket);
    this.#sender = new Sender(socket, SENDABLE_RANGES, {
      onIdle: () => this.#run(),
      onBroken: (error) => this.#broken(error),
      onCold: () => this.onColdRead(),
    });
    this.#receivedAt = this.#heardAt = host.sweptAt;
    this.#progress = newProgress(host.sweptAt);
  }

  /** Whether later requests may be dispatched while this one has no response yet (C2). */
  protected abstract isPipelined(frame: Frame): boolean;

  /** Runs the handler. Null: the request was refused, and the connection is closed. Throws WireError. */
  protected abstract dispatch(frame: Frame): Call | null;

  /** This connection has had the event loop since `beganAtMs`. */
  protected abstract onTurnEnded(beganAtMs: number): void;

  /** A response had to wait for the disk. */
  protected abstract onColdRead(): void;

  protected abstract onClosed(): void;

  /** Before authentication: bounds each request, and all that is held. Null lifts both limits. */
  restrict(bytesMax: number | null): void {
    this.#splitter.lengthMax = bytesMax ?? this.#host.frameBytesMax;
    this.#heldBytesMax = bytesMax ?? Infinity;
  }

  get remoteAddress(): string {
    return this.#socket.remoteAddress;
  }

  /** When anything last happened here, as sweeps see it. */
  get activeAt(): MonotonicMs {
    return Math.max(this.#progress.activeAt, this.#receivedAt) as MonotonicMs;
  }

  /** Those that `inFlight` counts. */
  get calls(): readonly Call[] {
    return this.#calls.slice(this.#first);
  }

  /** One has arrived whole, and is not taken up yet. */
  get hasWaitingRequest(): boolean {
    return this.#held !== null;
  }

  get isSending(): boolean {
    return !this.#sender.isIdle || (this.#socket.pendingBytes ?? 0) > 0;
  }

  /** Requests taken up and not yet answered. */
  get inFlight(): number {
    return this.#calls.length - this.#first;
  }

  /** Bytes of a frame that has not arrived whole. */
  get partialBytes(): number {
    return this.#splitter.heldBytes;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  get bufferedBytes(): number {
    return this.#heldBytes - this.#appendedBytes;
  }

  get dispatchedBytes(): number {
    return this.bufferedBytes - (this.#receivedBytes - this.#takenUpBytes);
  }

  get hasQueuedWrite(): boolean {
    return this.calls.some(({ reply, write }) => reply === null && write === "queued");
  }

  isStuck(now: MonotonicMs): boolean {
    if (!this.#isPaused && this.partialBytes > 0) return now - this.#heardAt > PARKED_MS_MIN;
    return this.unreadBytes(now) > 0 || this.calls.some(({ reply, takenUpAt, write }) =>
      reply === null && write == null && now - takenUpAt > PARKED_MS_MIN);
  }

  /** A protocol that writes to data directories overrides this. */
  poolOf(_head: Uint8Array): PoolKey {
    return null;
  }

  onGrantChanged(): void {
    queueMicrotask(() => this.updateReading());
  }

  /** Memory of responses that nobody has read for a while. */
  unreadBytes(now: MonotonicMs): number {
    return now - this.#progress.sentAt > STALL_MS_MIN ? this.#sender.memoryBytes : 0;
  }

  onData(bytes: Uint8Array): void {
    if (!takesRequests(this.#stage)) return;
    this.#receivedAt = this.#heardAt = this.#host.sweptAt;
    this.#receivedBytes += bytes.length;
    this.#heldBytes += bytes.length;
    this.#chunks.push(bytes);
    this.#hasFrames = true;
    this.#host.requestMemory.add(bytes.length);
    if (this.#heldBytes > this.#heldBytesMax) return this.abort("too much data before authentication");
    this.#run();
  }

  get neededBytes(): number {
    const calls = this.#calls;
    let at = this.#first;
    while (at < calls.length && !calls[at]!.holdsBytes) at++;
    if (at === calls.length) return this.#receivedBytes - Math.max(this.#takenUpBytes, this.#meter.copiedUpTo);
    assert(!this.#isBarrier, "a request that is not pipelined holds the socket's bytes"); // C5
    return this.#receivedBytes - calls[at]!.streamAt;
  }

  onWritable(): void {
    this.#sender.onWritable();
  }

  onSendFailed(error: Error): void {
    this.#broken(error);
  }

  onEnd(): void {
    if (this.#stage === "open") this.#enter("half closed");
    this.hurry();
    this.#run();
  }

  onClose(): void {
    if (!this.#isClosed) this.#enter("closed");
  }

  /** The call's `write` has become "appended". */
  appended(call: Call): void {
    this.#appendedBytes += call.header.frameBytes;
    if (this.#meter.isOn) this.#planRun();
  }

  /** A call's `holdsBytes` has become false before its response. */
  giveBackBytes(): void {
    if (!this.#isClosed && !this.#isRunning) this.#socket.giveBack?.();
  }

  answered(call: Call): void {
    if (this.#isClosed) return;
    if (call.write === "appended") this.#appendedBytes -= call.header.frameBytes;
    this.#release(call.header.frameBytes);
    if (!call.isDoneWithBytes) this.#socket.keepReceived?.();
    if (this.#calls[this.#first] === call) this.#planRun();
  }

  /**
   * For what the server says unasked. It has its reply, and leaves before the requests at the end that have
   * none yet.
   */
  protected interject(call: Call): void {
    if (this.#isClosed || this.#stage === "lingering") return;
    assert(call.reply !== null, "an unasked message would hold up the responses behind it");
    assert(call.header.frameBytes === 0 && !call.holdsBytes, "an unasked message has a request's bytes"); // C4
    let at = this.#calls.length;
    while (at > this.#first && this.#calls[at - 1]!.reply === null) at--;
    this.#calls.splice(at, 0, call);
    this.#planRun();
  }

  /** Like `interject`, for a stream that limits its own backlog. Its acks must not wait behind its frames (C3). */
  push(call: Call): void {
    this.#isStreaming = true;
    this.interject(call);
  }

  #planRun(): void {
    if (this.#isRunning || this.#runPlanned) return;
    this.#runPlanned = true;
    queueMicrotask(this.#runNow);
  }

  readonly #runNow = (): void => {
    this.#runPlanned = false;
    this.#run();
  };

  mute(delayMs: number): void {
    const { clock } = this.#host;
    const until = clock.monotonicMs() + delayMs;
    if (until <= this.#mutedUntil || this.#isClosed) return;
    this.#mutedUntil = until;
    this.#cancelMute?.();
    this.#cancelMute = clock.after(delayMs, () => {
      this.#cancelMute = null;
      this.#mutedUntil = 0;
      this.#run();
    });
  }

  abort(reason: string): void {
    if (this.#isClosed) return;
    this.#host.logger.debug(`closing a connection: ${reason}`, { peer: this.remoteAddress });
    this.close();
  }

  /** Takes up no further request, answers what is in flight, then ends. */
  end(): void {
    if (!takesRequests(this.#stage)) return;
    this.#enter("draining");
    this.hurry();
    this.#run();
  }

  close(): void {
    this.#socket.close();
    this.onClose();
  }

  /** Ends what missed a deadline. `idleMsMax` below 0: idle connections stay. */
  sweep(now: MonotonicMs, idleMsMax: number): void {
    if (this.inFlight > 0) for (const { expiry } of this.calls) expiry?.onSweep(now);
    if (this.#isClosed) return;
    const { missed, progress } = checkDeadlines(this.#progress, this.#facts(), now, idleMsMax);
    this.#progress = progress;
    this.#countResponses();
    if (missed === null) return;
    if (missed === "linger") return this.close();
    if (missed !== "deleted file") return this.abort(ABORT_REASONS[missed]);
    const text = "closing a connection: its client does not read, and keeps a deleted segment on the disk";
    this.#host.logger.info(text, { peer: this.remoteAddress });
    this.close();
  }

  #facts(): ConnectionFacts {
    return {
      receivedAt: this.#receivedAt,
      sentBytes: this.#sender.sentBytes,
      frames: this.#frames,
      partialBytes: this.partialBytes,
      inFlight: this.inFlight,
      output: this.#output,
      holdsClosedFile: this.isSending && this.#socket.holdsClosedFile === true,
      isPaused: this.#isPaused,
      isHeldBack: this.#mutedUntil > 0 || this.#meter.isWaiting,
    };
  }

  get #output(): ConnectionFacts["output"] {
    if ((this.#socket.pendingBytes ?? 0) > 0) return "socket";
    if (this.#sender.isBlocked) return "peer";
    return this.#sender.isIdle ? "nothing" : "disk";
  }

  get #isClosed(): boolean {
    return this.#stage === "closed";
  }

  /** The splitter or `#held` may have a whole request that is not taken up. */
  get #hasInput(): boolean {
    return this.#held !== null || this.#hasFrames;
  }

  /** Makes every transition. The stage changes first, because the socket and the handlers may call back. */
  #enter(to: ConnectionStage): void {
    assert(NEXT_STAGES[this.#stage].includes(to), "a connection cannot make this transition", this.#stage, to);
    this.#stage = to;
    if (to === "draining") this.#dropRequests();
    else if (to === "lingering") {
      assert(this.inFlight === 0 && this.#sender.isIdle, "the stream ends before a response", this.inFlight);
      assert(!this.#hasInput, "the stream ends before a request is taken up");
      this.#progress = { ...this.#progress, endedAt: this.#host.clock.monotonicMs() };
      if (this.#isPaused) this.#socket.resume();
      this.#socket.end();
    } else if (to === "closed") {
      this.#letGo();
      assert(this.#heldBytes === 0, "a closed connection holds requests", this.#heldBytes);
      assert(this.#responseBytes === 0, "a closed connection holds responses", this.#responseBytes);
      this.onClosed();
      this.#host.closed(this);
    }
  }

  /** Returns its memory, and abandons the calls in flight. */
  #letGo(): void {
    this.#cancelMute?.();
    this.#sender.drop();
    this.#countResponses();
    this.#release(this.#heldBytes);
    this.#meter.release();
    const waiting = this.#calls.slice(this.#first);
    this.#calls = [];
    this.#first = 0;
    this.#dropRequests();
    for (const call of waiting) call.onAbandoned?.();
    for (const call of waiting) if (call.write != null && call.reply === null) this.#host.abandonedWrites.add(call);
  }

  /** Takes up requests and sends answers for as long as either makes progress. */
  #run(): void {
    if (this.#isRunning || this.#isClosed) return;
    this.#isRunning = true;
    const beganAt = this.#host.clock.monotonicMs();
    try {
      const turnEndsAt = beganAt + TURN_MS_MAX;
      do this.#flush();
      while (!this.#isClosed && this.#takeUp(turnEndsAt) > 0);
    } catch (error) {
      if (!(error instanceof WireError)) {
        // The socket resets the connection, and tells nobody.
        this.#host.logger.error(`a connection failed: ${describeError(error)}`, { peer: this.remoteAddress });
        throw error;
      }
      this.#refuse(error);
    } finally {
      this.#isRunning = false;
    }
    if (!this.#isClosed) this.#assertBytes();
    this.#socket.giveBack?.();
    this.onTurnEnded(beganAt);
    this.#endWhenDone();
    this.#countResponses();
    this.updateReading();
  }

  /** C4. It does not hold during a dispatch, where a handler may respond before its request is counted as taken up. */
  #assertBytes(): void {
    const waiting = this.#receivedBytes - this.#takenUpBytes;
    const appended = this.#appendedBytes;
    const dispatched = this.dispatchedBytes;
    assert(waiting >= 0, "more bytes taken up than received", waiting);
    assert(appended >= 0 && dispatched >= 0, "bytes released before their response", appended, dispatched);
    assert(this.inFlight > 0 || appended + dispatched === 0, "bytes held after their response", appended, dispatched);
  }

  /** Hands requests to their handlers until there are none, or one must wait. Returns how many. */
  #takeUp(turnEndsAt: number): number {
    const { clock } = this.#host;
    let taken = 0;
    while (takesRequests(this.#stage) && this.#mayTakeUp()) {
      this.#held ??= this.#nextFrame();
      const frame = this.#held;
      if (frame === null) break;
      if (!this.#isTurnOf(frame)) {
        if (this.#calls.at(-1)?.givesWay === true) this.hurry();
        break;
      }
      const asksClock = this.#isBarrier || taken % REQUESTS_PER_CLOCK_CHECK === 0;
      if (asksClock && clock.monotonicMs() > turnEndsAt) {
        this.#planTurn();
        break;
      }
      this.#held = null;
      this.#dispatch(frame);
      taken++;
    }
    return taken;
  }

  #mayTakeUp(): boolean {
    return this.#mutedUntil === 0 && this.inFlight < REQUESTS_IN_FLIGHT_MAX &&
      (this.#isStreaming || !this.#sender.isBlocked) && this.#sender.queuedBytes < CONNECTION_ANSWER_BYTES_MAX;
  }

  /** C2. */
  #isTurnOf(frame: Frame): boolean {
    return this.inFlight === 0 || (!this.#isBarrier && this.isPipelined(frame));
  }

  #nextFrame(): Frame | null {
    for (;;) {
      const frame = this.#splitter.next();
      if (frame !== null) {
        this.#frames++;
        return frame;
      }
      const chunk = this.#chunks.shift();
      if (chunk === undefined) {
        this.#hasFrames = false;
        return null;
      }
      this.#splitter.push(chunk);
    }
  }

  #dispatch(frame: Frame): void {
    const isPipelined = this.isPipelined(frame);
    const { inFlight } = this;
    assert(inFlight === 0 || (isPipelined && !this.#isBarrier), "a request is taken up out of turn", inFlight); // C2
    assert(this.#isStreaming || !this.#sender.isBlocked, "a request is taken up for a peer that does not read"); // C3
    const mustCopy = !isPipelined && this.#socket.isLending === true; // C5
    const call = this.dispatch(mustCopy ? copyFrame(frame) : frame);
    if (call === null || this.#isClosed) return;
    const { frameBytes } = call.header;
    assert(frameBytes === FRAME_PREFIX_BYTES + frame.length, "a miscounted frame", frameBytes, frame.length); // C4
    call.streamAt = this.#takenUpBytes;
    this.#takenUpBytes += frameBytes;
    if (call.reply === NO_ANSWER) return;
    this.#isBarrier = !isPipelined;
    if (!isPipelined) call.holdsBytes = false; // C5
    this.#calls.push(call);
  }

  /** Bad bytes: what was asked before is still answered if it is ready, then the connection ends. */
  #refuse(error: WireError): void {
    this.#host.refused(this.remoteAddress, error);
    this.#flush();
    this.close();
  }

  /** Parked requests answer with what they have. False: none can. */
  hurry(): boolean {
    const parked = this.calls.filter(({ onHurry }) => onHurry !== null);
    for (const call of parked) call.onHurry?.();
    return parked.length > 0;
  }

  #dropRequests(): void {
    this.#held = null;
    this.#chunks = [];
    this.#hasFrames = false;
  }

  #planTurn(): void {
    if (this.#turnPlanned) return;
    this.#turnPlanned = true;
    this.#host.clock.atEndOfTick(() => {
      this.#turnPlanned = false;
      this.#run();
    });
  }

  /** Reading stops while requests wait or the meter allows nothing, and goes on when that is over. */
  updateReading(): void {
    if (this.#isClosed || this.#isRunning) return;
    const isFull = this.#heldBytes > CONNECTION_REQUEST_BYTES_MAX && this.inFlight > 0;
    let pause = this.#hasInput || isFull || this.#mutedUntil > 0;
    if (this.#host.requestMemory.isPressed && takesRequests(this.#stage)) pause = !this.#meter.limit(pause);
    else if (this.#meter.isOn) this.#meter.lift();
    if (pause === this.#isPaused) return;
    this.#isPaused = pause;
    this.#heardAt = this.#host.sweptAt;
    if (pause) this.#socket.pause();
    else this.#socket.resume();
  }

  #release(bytes: number): void {
    assert(bytes <= this.#heldBytes, "more bytes released than held", bytes, this.#heldBytes);
    this.#heldBytes -= bytes;
    this.#host.requestMemory.add(-bytes);
  }

  #countResponses(): void {
    const bytes = this.#sender.memoryBytes;
    this.#host.responseBytes += bytes - this.#responseBytes;
    this.#responseBytes = bytes;
  }

  /** Sends the answers at the front, as far as the socket takes them (C1). */
  #flush(): void {
    if (this.#isClosed) return;
    const { writer } = this.#host;
    try {
      while (this.#sender.isIdle && this.#calls[this.#first]?.reply != null) {
        this.#encodeReady(writer);
        this.#handOver(writer);
        if (this.#isClosed) return;
      }
    } catch (error) {
      writer.rollBack(0, 0);
      return this.#broken(error);
    }
  }

  #encodeReady(writer: Writer): void {
    let call = this.#calls[this.#first];
    while (call !== undefined && call.reply !== null && writer.length < FLUSH_BYTES_MAX) {
      this.#first++;
      if (call.reply !== NO_ANSWER) call.writeAnswer(writer);
      const next = this.#calls[this.#first];
      assert(next === undefined || isBefore(call, next), "responses out of order", call.streamAt, next?.streamAt); // C1
      call = next;
    }
    if (this.#first === this.#calls.length) {
      this.#calls.length = 0;
      this.#first = 0;
      this.#isBarrier = false;
    } else if (this.#first >= REQUESTS_IN_FLIGHT_MAX) {
      this.#calls.splice(0, this.#first);
      this.#first = 0;
    }
  }

  #handOver(writer: Writer): void {
    if (writer.holeCount === 0) {
      this.#sender.sendBytes(writer.bytes, writer.at - writer.length, writer.at);
      return writer.rollBack(0, 0);
    }
    for (const segment of writer.takeSegments()) {
      if (segment instanceof Uint8Array) this.#sender.add(segment);
      else {
        assert(segment instanceof FileHole, "a hole that nothing fills");
        for (const range of segment.ranges) this.#sender.addFile(range);
      }
    }
    this.#sender.send();
  }

  #endWhenDone(): void {
    if (this.#stage !== "half closed" && this.#stage !== "draining") return;
    if (this.inFlight === 0 && this.#sender.isIdle && !this.#hasInput) this.#enter("lingering");
  }

  #broken(error: unknown): void {
    if (this.#isClosed) return;
    const { logger } = this.#host;
    const peer = this.remoteAddress;
    if (error instanceof DiskFault && error.systemCode === FILE_CLOSED) {
      logger.debug("connection closed: records on their way to it were deleted", { peer, file: error.path });
    } else logger.error(`a response could not be sent: ${describeError(error)}`, { peer });
    this.close();
  }
}

/** What the server says unasked has no place among the requests. */
function isBefore(call: Exchange, next: Exchange): boolean {
  return next.header.frameBytes === 0 || call.streamAt + call.header.frameBytes <= next.streamAt;
}
