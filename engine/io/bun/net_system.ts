import type { Socket as BunSocket, SocketHandler as BunHandlers, TCPSocketListener } from "bun";
import { assert } from "../../core/base/assert.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { formatHostAndPort, isLoopback } from "../../core/config/listener.ts";
import type { Native } from "../../../native/native.ts";
import { errnoName } from "../../../native/errno.ts";
import { BusySockets } from "./busy_sockets.ts";
import type { BusySocket } from "./busy_spell.ts";
import type { DiskFile } from "../disk.ts";
import { descriptorBudget, processDescriptorLimit } from "../system/disk_descriptors.ts";
import { BESIDE_BYTES_MIN, FileSenders } from "./file_senders.ts";
import type { BesideLoop } from "./file_senders.ts";
import { RECEIVE_BUFFER_BYTES, ReceivePool } from "./receive_pool.ts";
import { ROOM_BYTES, SendRoom } from "./send_room.ts";
import type { RoomUser } from "./send_room.ts";
import { SmallSends } from "./small_sends.ts";
import type { SmallSender } from "./small_sends.ts";
import { FILE_TOO_SHORT, NetError, SOCKET_CLOSED, plainAddress } from "../net.ts";
import type { FileSend, ListenOptions, Listener, Net, Socket, SocketBuffers, SocketHandler } from "../net.ts";
import type * as NetTls from "./net_tls.ts";
import { sendCopied } from "../send_copied.ts";

/**
 * What is handed to Bun's own write after sendfile filled the socket: Bun waits for room only when one
 * of its writes fell short. Few, because they are copied.
 */
const ARMING_BYTES = 4096;

/** One in so many of the descriptors for connections is for ranges on their way beside the event loop. */
const BESIDE_SHARE = 8;

/** And one in so many for connections that were closed, and whose peers have not heard of it yet. */
const LEAVING_SHARE = 16;

/** How long such a peer may take to close its side, and how much it may still send meanwhile. */
const LEAVING_MS_MAX = 2_000;
const LEAVING_BYTES_MAX = 16 * 1024 * 1024;

/** Bytes that one step of the portable path reads and writes. */
const COPY_BYTES = 256 * 1024;

/**
 * From so many missing bytes on, the rest of a request is read past Bun, straight into a kept buffer: a
 * `data` event copies every byte once more, into memory that is new each time (bench/load, produce-1m).
 * So is the beginning of what follows such a request, and no more than this of it: when that is large as
 * well, its buffers hold nothing else and can be used again.
 */
const DIRECT_BYTES_MIN = 64 * 1024;

/**
 * A connection counts as the only one that is served after so many requests in a row. To send 1 MiB takes the
 * loop 0.2 to 0.4 ms: whoever sends a hundred requests a second beside a reader shall not meet that.
 */
const ALONE_MIN = 32;

/** To take or to send so much keeps the loop for a while: small answers that are ready leave before. */
const LONG_BYTES_MIN = 64 * 1024;

/** What one event may read past Bun before others have their turn. */
const DIRECT_BYTES_PER_EVENT_MAX = 2 * 1024 * 1024;

/** Net over Bun.listen, with sendfile where the native build has it. */
export class SystemNet implements Net {
  /** Files have a budget of the same size. A range on its way beside the loop takes a descriptor, too. */
  readonly connectionsMax: number;
  readonly #native: Native;
  readonly receivePool = new ReceivePool();
  readonly fileSenders: FileSenders;
  readonly sendRoom: SendRoom;
  readonly smallSends: SmallSends;
  readonly busySockets: BusySockets;
  /** Whose bytes the event loop handled last, and how often in a row. */
  served: SystemSocket | null = null;
  servedInRow = 0;
  readonly #leavingMax: number;
  #leavingCount = 0;
  /** Shared by all sockets: filled and written within one call. Made when first needed. */
  #copyBuffer: Uint8Array | null = null;

  constructor(native: Native) {
    this.#native = native;
    const budget = descriptorBudget(processDescriptorLimit());
    const besideMax = Math.floor(budget / BESIDE_SHARE);
    this.#leavingMax = Math.floor(budget / LEAVING_SHARE);
    this.connectionsMax = budget - besideMax - this.#leavingMax;
    this.fileSenders = new FileSenders(native, besideMax);
    this.sendRoom = new SendRoom(native);
    this.smallSends = new SmallSends(native);
    this.busySockets = new BusySockets(native, this.smallSends);
  }

  listen(options: ListenOptions): Listener {
    const handlers = options.tls !== undefined ? this.#tlsHandlers(options) : this.#handlers((bun) => {
      const socket = new SystemSocket(this, bun);
      bun.data = socket; // before anybody can close it
      this.#tune(bun, options.buffers);
      const handler = options.accept(socket);
      if (handler === null) socket.close();
      else socket.attach(handler);
    });
    const { server, isDualStack } = bind(options, handlers);
    // Nothing is lost between processes of one machine. Where the system's choice is BBR, its timers took a
    // third of the processor time of ten readers of 1 MiB answers (bench/load, fetch-1m-10).
    if (isLoopback(options.host)) this.#native.setReno(descriptorOf(server));
    if (options.backlog !== undefined) this.#native.setBacklog(descriptorOf(server), options.backlog);
    return {
      host: options.host,
      isDualStack,
      port: server.port,
      stop: () => server.stop(false),
    };
  }

  async resolve(host: string): Promise<readonly string[]> {
    try {
      return (await Bun.dns.lookup(host)).map(({ address }) => address);
    } catch {
      return [];
    }
  }

  get native(): Native {
    return this.#native;
  }

  copyBuffer(): Uint8Array {
    this.#copyBuffer ??= new Uint8Array(COPY_BYTES);
    return this.#copyBuffer;
  }

  /** False: too many connections are leaving already. */
  beginLeaving(): boolean {
    if (this.#leavingCount >= this.#leavingMax) return false;
    this.#leavingCount++;
    return true;
  }

  endLeaving(): void {
    this.#leavingCount--;
  }

  /** Another kind of socket takes over: ranges of files cannot be sent as they are. */
  #tlsHandlers(options: ListenOptions): BunHandlers<SystemSocket> {
    const { acceptTls } = require("./net_tls.ts") as typeof NetTls;
    const buffers = { ...options.buffers, isSendGrowing: false };
    return {
      open: (bun) => {
        this.#tune(bun, buffers);
        acceptTls(bun as unknown as BunSocket<undefined>, options, options.tls!);
      },
      drain() {}, // Bun wants one of its events to be heard here
    };
  }

  #handlers(open: (bun: BunSocket<SystemSocket>) => void): BunHandlers<SystemSocket> {
    const { busySockets } = this;
    return {
      open,
      data(bun, bytes) {
        const socket = bun.data;
        socket.received(bytes);
        busySockets.heard(socket, bytes.length);
      },
      drain(bun) {
        bun.data.drained();
      },
      end(bun) {
        bun.data.handler?.onEnd();
      },
      close(bun) {
        bun.data?.closed();
      },
      error(bun) {
        // Bun closes the socket itself after a system error; an exception of ours must not leave it open.
        bun.data?.cut();
      },
    };
  }

  #tune(bun: BunSocket<SystemSocket>, buffers: SocketBuffers): void {
    bun.setNoDelay(true);
    const fd = descriptorOf(bun);
    // A kernel that refuses a size keeps its own: slower, never wrong.
    if (buffers.sendBytes > 0) {
      this.#native.setSendBuffer(fd, buffers.sendBytes);
      if (buffers.isSendGrowing === true) bun.data.room = { descriptor: fd, sendBytes: buffers.sendBytes };
    }
    if (buffers.receiveBytes > 0) this.#native.setReceiveBuffer(fd, buffers.receiveBytes);
  }
}

/**
 * One connection. When the broker closes it, the peer is to see the end of the stream, as from Kafka, and
 * not a reset, which many clients log as an error, and which takes answers with it that have not been read.
 * The kernel sends a reset when bytes arrive that nobody reads; so a closed connection leaves in two steps:
 *
 *   close -> nothing more is sent, what comes is dropped -> the peer closes, or time or bytes are up -> gone
 *
 * To its handler it is gone at the first.
 *
 * Small answers leave with those of other connections. What the kernel did not take of one stays here, and
 * is the first to leave once there is room.
 */
class SystemSocket implements Socket, SmallSender, BusySocket {
  readonly #net: SystemNet;
  readonly #bun: BunSocket<SystemSocket>;
  readonly localAddress: string;
  readonly localPort: number;
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly descriptor: number;
  readBytesMax = RECEIVE_BUFFER_BYTES;
  job = -1;
  #rest: Uint8Array | null = null;
  handler: SocketHandler | null = null;
  /** Its place among those that may have room for a large answer; null: its buffer stays as it is. */
  room: RoomUser | null = null;
  /** The event loop has sent no large range since bytes came. */
  #isFirst = false;
  /** Nothing was to be gained by reading the last request past Bun; the next is likely to be the same. */
  #isForBun = false;
  #isCorked = false;
  #open = true;
  #hasEnded = false;
  #isLeaving = false;
  #leavingTimer: ReturnType<typeof setTimeout> | null = null;
  #droppedBytes = 0;
  #beside: BesideLoop | null = null;

  constructor(net: SystemNet, bun: BunSocket<SystemSocket>) {
    net.fileSenders.opened();
    net.smallSends.opened();
    this.descriptor = descriptorOf(bun);
    this.#net = net;
    this.#bun = bun;
    this.localAddress = plainAddress(bun.localAddress);
    this.localPort = bun.localPort;
    this.remoteAddress = plainAddress(bun.remoteAddress);
    this.remotePort = bun.remotePort;
  }

  attach(handler: SocketHandler): void {
    this.handler = handler;
  }

  received(bytes: Uint8Array): void {
    this.#count();
    this.#isForBun = false;
    if (this.#isLeaving) return this.#drop(bytes.length);
    const { smallSends } = this.#net;
    if (bytes.length >= LONG_BYTES_MIN) smallSends.flush();
    smallSends.isReceiving = true;
    this.handler?.onData(bytes);
    const missingBytes = this.handler?.missingBytes ?? 0;
    this.readBytesMax = missingBytes < DIRECT_BYTES_MIN ? RECEIVE_BUFFER_BYTES : DIRECT_BYTES_MIN;
    this.#receiveMissing();
    smallSends.isReceiving = false;
  }

  /** What Bun has not seen is not lost to it: an end or an error shows again at its next read. */
  #receiveMissing(): void {
    const { native, receivePool } = this.#net;
    if (!native.capabilities.sendfile) return;
    for (let done = 0; done < DIRECT_BYTES_PER_EVENT_MAX; ) {
      const { handler } = this;
      if (handler === null || !handler.isReceiving) return;
      const missing = handler.missingBytes;
      const isNext = missing === 0 && done > 0;
      if (missing < DIRECT_BYTES_MIN && !isNext) return;
      const buffer = receivePool.take();
      const wanted = isNext ? DIRECT_BYTES_MIN : Math.min(buffer.length, missing);
      const received = native.recv(descriptorOf(this.#bun), buffer, 0, wanted);
      if (received <= 0) {
        receivePool.giveBack(buffer);
        return;
      }
      done += received;
      handler.onData(received === buffer.length ? buffer : buffer.subarray(0, received));
    }
  }

  get neededBytes(): number | undefined {
    const { handler } = this;
    return handler?.isReceiving === true && !this.#isForBun ? handler.neededBytes : undefined;
  }

  keepReceived(): void {
    this.#leaveToBun();
  }

  #leaveToBun(): void {
    this.#isForBun = true;
    this.#net.busySockets.letGo(this);
  }

  setTaken(isTaken: boolean): void {
    if (!this.#open) return;
    if (isTaken) this.#bun.pause();
    else this.#bun.resume();
  }

  giveBack(bytes: Uint8Array): void {
    this.#net.receivePool.giveBack(bytes);
  }

  write(bytes: Uint8Array, start: number, end: number): number {
    this.#sendQueued();
    if (!this.#open) return SOCKET_CLOSED;
    if (this.#rest !== null) return 0;
    this.#net.fileSenders.answeredOther();
    if (!this.#isCorked && this.#net.smallSends.take(this, bytes, start, end)) return end - start;
    return this.#writeNow(bytes, start, end);
  }

  cork(isCorked: boolean): void {
    if (isCorked === this.#isCorked || !this.#open) return;
    this.#isCorked = isCorked;
    this.#net.native.setCork(this.descriptor, isCorked);
  }

  fellShort(bytes: Uint8Array, errno: number): void {
    if (!this.#open) return;
    if (errno < 0 && errnoName(-errno) !== "EAGAIN") return this.cut();
    this.#rest = bytes;
    this.#sendRest(); // Bun waits for room only when one of its writes fell short
  }

  /** There is room again. */
  drained(): void {
    if (this.#rest === null || this.#sendRest()) this.handler?.onWritable();
  }

  /** What small answers have left here. True: nothing any more. */
  #sendRest(): boolean {
    const rest = this.#rest!;
    const taken = this.#writeNow(rest, 0, rest.length);
    if (taken < 0) return false;
    this.#rest = taken === rest.length ? null : rest.subarray(taken);
    if (this.#rest !== null) return false;
    if (this.#hasEnded || this.#isLeaving) this.#bun.shutdown();
    return true;
  }

  /** Before anything else leaves here. */
  #sendQueued(): void {
    if (this.job >= 0) this.#net.smallSends.flush();
  }

  /** What does not fit makes Bun wait for room. */
  #writeNow(bytes: Uint8Array, start: number, end: number): number {
    const taken = this.#bun.write(bytes, start, end - start);
    if (taken >= 0) return taken;
    // The write took the socket's error with it: Bun would not hear of the end any more while it is paused.
    this.cut();
    return SOCKET_CLOSED;
  }

  sendFile(
    head: Uint8Array,
    headBytes: number,
    file: DiskFile,
    position: number,
    length: number,
  ): number {
    assert(length > 0, "sendFile without file bytes", length);
    if (length >= LONG_BYTES_MIN) this.#net.smallSends.flush();
    this.#sendQueued();
    if (!this.#open) return SOCKET_CLOSED;
    if (this.#rest !== null) return 0;
    if (!this.#net.native.capabilities.sendfile) {
      const range = { head, headBytes, file, position, length };
      return sendCopied(range, this.#net.copyBuffer(), (...bytes) => this.#writeNow(...bytes));
    }
    const total = headBytes + length;
    const fd = descriptorOf(this.#bun);
    let taken = 0;
    for (;;) {
      const headLeft = Math.max(headBytes - taken, 0);
      const rest = taken > 0 && headLeft > 0 ? head.subarray(taken, headBytes) : head;
      const done = Math.max(taken - headBytes, 0);
      const sent = this.#sendOnce(fd, rest, headLeft, file, position + done, length - done);
      if (sent < 0) return sent;
      taken += sent;
      if (taken === total) return taken;
      const left = taken < headBytes ? headBytes - taken : total - taken;
      const offered = Math.min(ARMING_BYTES, left);
      const armed = taken < headBytes
        ? this.#writeNow(head, taken, taken + offered)
        : this.#writeFrom(file, position + taken - headBytes, offered);
      if (armed < 0) return armed;
      taken += armed;
      if (armed < offered || taken === total) return taken;
    }
  }

  sendFileBeside(send: FileSend): Promise<number> | null {
    this.#sendQueued();
    if (this.#rest !== null) return null;
    if (!this.#open || (!send.isCold && !this.#isWorthThread(send.length))) return null;
    const job = this.#net.fileSenders.start(descriptorOf(this.#bun), send);
    if (job === null) return null;
    this.#leaveToBun(); // to poll for requests would take time from the threads
    this.#beside = job;
    return job.taken.then((taken) => {
      this.#beside = null;
      if (taken === SOCKET_CLOSED) this.cut();
      return taken;
    });
  }

  /**
   * A single reader is served best by the event loop with one call: with a thread it waits twice, for its
   * start and for its end. That holds while the loop has nobody else to serve, who would wait meanwhile, and
   * the answer does not have to wait for its reader (bench/load, fetch-1m).
   */
  #isWorthThread(length: number): boolean {
    if (length < BESIDE_BYTES_MIN) return false;
    const hasRoom = this.room !== null && this.#net.sendRoom.take(this.room);
    const isAlone = this.#net.served === this && this.#net.servedInRow >= ALONE_MIN;
    if (!hasRoom || !isAlone || !this.#isFirst || length > ROOM_BYTES) return true;
    this.#isFirst = false; // whoever reads as fast as we send would keep the loop for ever
    return false;
  }

  #count(): void {
    const net = this.#net;
    net.servedInRow = net.served === this ? net.servedInRow + 1 : 1;
    net.served = this;
    this.#isFirst = true;
  }

  get besideBytes(): number {
    return this.#beside?.sentBytes ?? 0;
  }

  pause(): void {
    this.#net.busySockets.letGo(this);
    if (this.#open) this.#bun.pause();
  }

  resume(): void {
    if (this.#open) this.#bun.resume();
  }

  end(): void {
    this.#sendQueued();
    if (!this.#open) return;
    this.#hasEnded = true;
    if (this.#rest === null) this.#bun.shutdown();
  }

  close(): void {
    this.#sendQueued();
    if (!this.#open) return;
    if (!this.#net.beginLeaving()) return this.cut();
    this.#isLeaving = true;
    this.#bun.unref();
    this.#bun.resume();
    // Whoever was told the end has had time to close.
    if (this.#hasEnded && this.#rest === null) this.#leave();
    else {
      if (this.#rest === null) this.#bun.shutdown();
      this.#leavingTimer = setTimeout(() => this.#leave(), LEAVING_MS_MAX);
      this.#leavingTimer.unref();
    }
    this.#detach();
  }

  /** At once, whatever the peer sees of it. */
  cut(): void {
    this.#net.smallSends.forget(this);
    this.#beside?.abandon();
    this.#bun.terminate();
  }

  #drop(bytes: number): void {
    this.#droppedBytes += bytes;
    if (this.#droppedBytes > LEAVING_BYTES_MAX) this.#leave();
  }

  /** Bun finds that both sides have ended, and closes: only a peer that sends yet more gets a reset. */
  #leave(): void {
    this.#bun.shutdown(true);
  }

  /** Bun says that the descriptor is gone. */
  closed(): void {
    if (this.#isLeaving) this.#net.endLeaving();
    if (this.#leavingTimer !== null) clearTimeout(this.#leavingTimer);
    this.#net.fileSenders.closed();
    this.#net.smallSends.closed(this);
    this.#rest = null;
    if (this.room !== null) this.#net.sendRoom.leave(this.room);
    if (this.#net.served === this) this.#net.served = null;
    this.#detach();
  }

  #detach(): void {
    this.#open = false;
    this.#net.busySockets.letGo(this);
    this.#beside?.abandon();
    const handler = this.handler;
    this.handler = null;
    handler?.onClose();
  }

  /** One system call or two. 0: the socket is full or the file ended; `#writeFrom` finds out. */
  #sendOnce(
    fd: number,
    head: Uint8Array,
    headBytes: number,
    file: DiskFile,
    position: number,
    length: number,
  ): number {
    const fileFd = file.borrow();
    let sent: number;
    try {
      sent = this.#net.native.sendHeadAndFile(fd, head, headBytes, fileFd, position, length);
    } finally {
      file.giveBack();
    }
    if (sent >= 0) return sent;
    const code = errnoName(-sent);
    if (code === "EAGAIN") return 0;
    if (code === "EIO") throw new DiskFault("sendfile", file.path, code);
    this.cut();
    return SOCKET_CLOSED;
  }

  /** Offers a few file bytes to Bun, so that it waits for room when they do not fit. */
  #writeFrom(file: DiskFile, position: number, length: number): number {
    const buffer = this.#net.copyBuffer();
    if (file.read(buffer, 0, length, position) < length) return FILE_TOO_SHORT;
    return this.#writeNow(buffer, 0, length);
  }
}

function descriptorOf(bun: BunSocket<SystemSocket> | TCPSocketListener<SystemSocket>): number {
  // Bun has it, its types do not.
  const fd = (bun as unknown as { readonly fd: number }).fd;
  assert(Number.isInteger(fd), "a socket without a descriptor", fd);
  return fd;
}

function codeOf(error: unknown): string {
  const code = (error as { code?: unknown }).code;
  return typeof code === "string" ? code : "UNKNOWN";
}

/** Throws NetError. */
function bind(
  { host, port, withIpv6 = false }: ListenOptions,
  socket: BunHandlers<SystemSocket>,
): { readonly server: TCPSocketListener<SystemSocket>; readonly isDualStack: boolean } {
  const wantsBoth = host === "" || (host === "0.0.0.0" && withIpv6);
  let failure: unknown;
  // A kernel without IPv6 refuses the first.
  for (const hostname of wantsBoth ? ["::", "0.0.0.0"] : [host]) {
    try {
      const server = Bun.listen<SystemSocket>({ hostname, port, allowHalfOpen: true, socket });
      return { server, isDualStack: hostname === "::" };
    } catch (error) {
      failure = error;
      if (host === "" && codeOf(error) === "EADDRINUSE") break;
    }
  }
  throw new NetError(codeOf(failure), `cannot listen on ${formatHostAndPort(host, port)}`, failure);
}
