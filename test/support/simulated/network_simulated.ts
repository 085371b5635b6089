import { assert } from "../../../engine/core/base/assert.ts";
import type { Clock } from "../../../engine/io/clock.ts";
import type { DiskFile } from "../../../engine/io/disk.ts";
import { FILE_TOO_SHORT, NetError, SOCKET_CLOSED } from "../../../engine/io/net.ts";
import type { ListenOptions, Listener, Net, Socket, SocketHandler } from "../../../engine/io/net.ts";
import type { Random } from "../../../engine/io/random.ts";
import type { Dialer, TcpEvents, TcpStream } from "../../../engine/io/tcp_stream.ts";
import type { SimulatedTime } from "./time_simulated.ts";
import { Loans, ReceiveBuffer } from "./receive_buffers.ts";

export interface NetworkSettings {
  /** The bounds of the one-way latency. */
  readonly latencyMsMin: number;
  readonly latencyMsMax: number;
  /** The most bytes that a server socket can have in flight. */
  readonly capacityBytes: number;
  /** One in this many messages arrives in two pieces. 0 disables splitting. */
  readonly splitOneIn: number;
}

export const CALM_NETWORK: NetworkSettings = {
  latencyMsMin: 0.2,
  latencyMsMax: 0.6,
  capacityBytes: 256 * 1024,
  splitOneIn: 8,
};

/** The simulated kernel's connect timeout. */
const CONNECT_MS_MAX = 60_000;

type Item = Uint8Array | "end" | "reset";

type Timers = Pick<Clock, "after">;

/** Linux's minimum retransmission timeout. It doubles with each further loss. */
const RETRANSMIT_MS = 200;

const TRICKLE_BYTES = 16 * 1024;

/** The faults that are active on one host. */
interface HostState {
  isOff: boolean;
  frozenUntilMs: number;
  refusesUntilMs: number;
  dropsSynsUntilMs: number;
  /** The bandwidth of each of its connections. Absent: unlimited. */
  bytesPerMs?: number;
  /** The share of its messages, in either direction, that have to be sent again. */
  lossPercent?: number;
  /** Added to the one-way latency between this host and others. */
  extraLatencyMs?: number;
  /** The hosts that this host cannot reach. */
  readonly cuts: Set<HostState>;
}

function isCut(from: HostState, to: HostState): boolean {
  return from.isOff || to.isOff || from.cuts.has(to);
}

/**
 * Simulates hosts and the network between them. Delivery is ordered within a stream, but not across streams.
 *
 *   host a -- pipe --> host b      each direction of a connection is a pipe
 *
 * Faults:
 *  - `cut(a, b)`: blocks traffic from a to b, while b may still reach a. As in TCP, no data is lost:
 *    it all arrives after `mend`, unless the connection was aborted
 *  - `resetConnections`: each end sees a reset after its own delay, and data in flight is lost
 *  - `kill(host)`: the kernel resets the process's connections, and refuses new ones
 *  - `powerOff(host)`: the host goes silent, and has no state for old connections when it returns
 *  - `freeze(host)`: the kernel accepts connections, but the process reads nothing
 *  - `refuse(host)`: a firewall rejects new connections, as if the port were closed
 *  - `dropSyns(host)`: new connections get no response, while existing ones work
 *  - `misdirect(name, host)`: new connections to that name reach another host, as with stale DNS
 *  - `holdConnections`: old connections go silent, as when a NAT has lost them, while new ones work
 */
export class SimulatedNetwork {
  readonly time: SimulatedTime;
  readonly random: Random;
  settings: NetworkSettings;
  readonly #listeners = new Map<string, { readonly options: ListenOptions; readonly host: string }>();
  readonly #hosts = new Map<string, HostState>();
  readonly #connections = new Set<Connection>();
  /** The names that resolve to another host: for every client, or for those in `clients`. */
  readonly #wrongNames = new Map<string, { readonly host: string; readonly clients: readonly string[] | undefined }>();
  #nextPort = 40_000;
  /** The number of messages sent, regardless of how they were delivered. */
  messages = 0;
  /** Returns an extra delay in ms for a client's write. It also holds back later writes on the connection. */
  delayOf: ((from: string, bytes: Uint8Array) => number) | null = null;
  /** If true, a client's data still arrives after the client has reset the connection, as through a proxy. */
  deliversAbandoned = false;
  /** New connections reuse their receive buffers, as the reactor does. */
  reusesBuffers = false;
  /** May modify a server's bytes just before the client receives them. */
  onResponse: ((to: string, port: number, bytes: Uint8Array) => void) | null = null;

  constructor(time: SimulatedTime, random: Random, settings = CALM_NETWORK) {
    this.time = time;
    this.random = random;
    this.settings = settings;
  }

  /** Returns the network for a process on this host. Its connection attempts stop when its `timers` stop. */
  host(name: string, timers: Timers = this.time): Net & Dialer {
    return {
      connectionsMax: Infinity,
      resolve: (host) => Promise.resolve([this.#resolve(host, name)]),
      listen: (options) => this.#listen(name, options),
      connect: (host, port, events) =>
        this.#connect({ client: name, server: this.#resolve(host, name), port, events }, timers),
    };
  }

  stateOf(host: string): HostState {
    let state = this.#hosts.get(host);
    if (state !== undefined) return state;
    state = { isOff: false, frozenUntilMs: 0, refusesUntilMs: 0, dropsSynsUntilMs: 0, cuts: new Set() };
    this.#hosts.set(host, state);
    return state;
  }

  /** Describes the listeners and connections that a process on this host has not closed. */
  openSocketsOf(host: string): string[] {
    const listeners = [...this.#listeners].filter(([, listener]) => listener.host === host);
    return [
      ...listeners.map(([address]) => `a listener on ${address}`),
      ...[...this.#connections].flatMap((connection) => connection.openEndsOf(host)),
    ];
  }

  isCut(from: string, to: string): boolean {
    return isCut(this.stateOf(from), this.stateOf(to));
  }

  cut(from: string, to: string): void {
    this.stateOf(from).cuts.add(this.stateOf(to));
  }

  mend(from: string, to: string): void {
    this.stateOf(from).cuts.delete(this.stateOf(to));
    this.#goOn();
  }

  mendAll(): void {
    for (const { cuts } of this.#hosts.values()) cuts.clear();
    this.#goOn();
  }

  freeze(host: string, ms: number): void {
    this.stateOf(host).frozenUntilMs = this.time.nowMs + ms;
    this.time.after(ms, () => this.#goOn());
  }

  refuse(host: string, ms: number): void {
    this.stateOf(host).refusesUntilMs = this.time.nowMs + ms;
  }

  dropSyns(host: string, ms: number): void {
    this.stateOf(host).dropsSynsUntilMs = this.time.nowMs + ms;
  }

  /** Until `correctName`, `name` resolves to `host`: on the hosts in `clients`, or else on all. */
  misdirect(name: string, host: string, clients?: readonly string[]): void {
    this.#wrongNames.set(name, { host, clients });
  }

  /** Connections that were made to the wrong host stay open. */
  correctName(name: string): void {
    this.#wrongNames.delete(name);
  }

  /** Holds back new data on the existing connections between these hosts for `ms`. */
  holdConnections(one: string, other: string, ms: number): void {
    for (const connection of this.#connections) if (connection.isBetween(one, other)) connection.hold(ms);
  }

  resetConnections(one: string, other: string): void {
    for (const connection of [...this.#connections]) {
      if (connection.isBetween(one, other)) connection.reset();
    }
  }

  kill(host: string): void {
    this.#forgetListeners(host);
    for (const connection of [...this.#connections]) connection.leave(host);
  }

  powerOff(host: string): void {
    this.#forgetListeners(host);
    this.stateOf(host).isOff = true;
    for (const connection of [...this.#connections]) connection.forget(host);
  }

  powerOn(host: string): void {
    this.stateOf(host).isOff = false;
    this.#goOn();
  }

  latencyMs(): number {
    const { latencyMsMax, latencyMsMin } = this.settings;
    const steps = 1000;
    return latencyMsMin + ((latencyMsMax - latencyMsMin) * this.random.below(steps)) / steps;
  }

  closed(connection: Connection): void {
    this.#connections.delete(connection);
  }

  #resolve(name: string, client: string): string {
    const wrong = this.#wrongNames.get(name);
    return wrong === undefined || wrong.clients?.includes(client) === false ? name : wrong.host;
  }

  #forgetListeners(host: string): void {
    for (const [address, listener] of this.#listeners) {
      if (listener.host === host) this.#listeners.delete(address);
    }
  }

  #goOn(): void {
    for (const connection of this.#connections) connection.goOn();
  }

  #listen(host: string, options: ListenOptions): Listener {
    const port = options.port === 0 ? this.#nextPort++ : options.port;
    const address = `${host}:${port}`;
    if (this.#listeners.has(address)) throw new NetError("EADDRINUSE", `${address} is in use`);
    const listener = { options, host };
    this.#listeners.set(address, listener);
    const stop = () => {
      if (this.#listeners.get(address) === listener) this.#listeners.delete(address);
    };
    return { host: options.host, port, stop };
  }

  #connect(ends: Omit<Ends, "clientPort">, timers: Timers): Promise<TcpStream> {
    const { client: from, events, port, server: to } = ends;
    const { promise, reject, resolve } = Promise.withResolvers<TcpStream>();
    const untilMs = this.time.nowMs + CONNECT_MS_MAX;
    const arrive = (): void => {
      if (this.time.nowMs >= untilMs) {
        return reject(new NetError("ETIMEDOUT", `${to}:${port} does not answer`));
      }
      // The client retransmits a lost SYN after one second.
      const isDropped = this.time.nowMs < this.stateOf(to).dropsSynsUntilMs;
      if (isDropped || this.isCut(from, to) || this.isCut(to, from)) return void timers.after(1000, arrive);
      const connection = this.#accept(from, to, port, events);
      if (connection === null) reject(new NetError("ECONNREFUSED", `nobody listens on ${to}:${port}`));
      else resolve(connection);
    };
    timers.after(this.latencyMs(), arrive);
    return promise;
  }

  #accept(from: string, to: string, port: number, events: TcpEvents): TcpStream | null {
    const listener = this.#listeners.get(`${to}:${port}`);
    if (listener === undefined || this.time.nowMs < this.stateOf(to).refusesUntilMs) return null;
    const ends = { client: from, server: to, port, clientPort: this.#nextPort++, events };
    const connection = new Connection(this, ends);
    this.#connections.add(connection);
    connection.socket.handler = listener.options.accept(connection.socket);
    if (connection.socket.handler === null) connection.socket.close();
    return connection.stream;
  }
}

interface Ends {
  readonly client: string;
  readonly server: string;
  readonly port: number;
  readonly clientPort: number;
  readonly events: TcpEvents;
}

/** One direction of a connection. */
class Pipe {
  readonly #network: SimulatedNetwork;
  readonly #from: HostState;
  readonly #to: HostState;
  readonly #deliver: (item: Item) => void;
  readonly #queue: Item[] = [];
  #lastMs = 0;
  /** The number of deliveries that a network partition or a frozen host has blocked. */
  #stopped = 0;
  #isOver = false;
  pendingBytes = 0;

  constructor(network: SimulatedNetwork, from: string, to: string, deliver: (item: Item) => void) {
    this.#network = network;
    this.#from = network.stateOf(from);
    this.#to = network.stateOf(to);
    this.#deliver = deliver;
  }

  send(item: Item): void {
    if (this.#isOver) return;
    this.#network.messages++;
    const {
      random,
      settings: { splitOneIn },
    } = this.#network;
    const mayBeSplit = item instanceof Uint8Array && item.length > 1 && splitOneIn > 0;
    const bytesPerMs = this.#from.bytesPerMs ?? this.#to.bytesPerMs;
    if (bytesPerMs !== undefined && item instanceof Uint8Array) this.#trickle(item, bytesPerMs);
    else if (mayBeSplit && random.below(splitOneIn) === 0) {
      const at = 1 + random.below(item.length - 1);
      this.#put(item.subarray(0, at));
      this.#put(item.subarray(at));
    } else this.#put(item);
  }

  /** Data sent after this call arrives no sooner than `ms` from now. */
  delay(ms: number): void {
    this.#lastMs = Math.max(this.#lastMs, this.#network.time.nowMs + ms);
  }

  /** Discards the data in flight, and stops all further delivery. */
  end(): void {
    this.#isOver = true;
    this.#queue.length = 0;
    this.pendingBytes = 0;
  }

  /** Discards what has not arrived; the peer gets a reset in its place. */
  abort(): void {
    if (!this.#network.deliversAbandoned) {
      this.#queue.fill("reset");
      this.pendingBytes = 0;
    }
    this.send("reset");
  }

  goOn(): void {
    const stopped = this.#stopped;
    this.#stopped = 0;
    for (let count = 0; count < stopped; count++) this.#plan();
  }

  #trickle(bytes: Uint8Array, bytesPerMs: number): void {
    for (let at = 0; at < bytes.length; at += TRICKLE_BYTES) {
      const piece = bytes.subarray(at, at + TRICKLE_BYTES);
      this.#lastMs = Math.max(this.#lastMs, this.#network.time.nowMs) + piece.length / bytesPerMs;
      this.#put(piece);
    }
  }

  #put(item: Item): void {
    this.#queue.push(item);
    if (item instanceof Uint8Array) this.pendingBytes += item.length;
    this.#plan();
  }

  #plan(): void {
    const { time } = this.#network;
    // Arrival times never decrease, so that the pipe delivers in order.
    this.#lastMs = Math.max(this.#lastMs, time.nowMs + this.#network.latencyMs() + this.#extraMs());
    time.after(this.#lastMs - time.nowMs, () => this.#arrive());
  }

  #extraMs(): number {
    const lossPercent = this.#from.lossPercent ?? this.#to.lossPercent ?? 0;
    let ms = this.#from.extraLatencyMs ?? this.#to.extraLatencyMs ?? 0;
    for (let losses = 0; lossPercent > 0 && this.#network.random.below(100) < lossPercent; losses++) {
      ms += RETRANSMIT_MS * 2 ** losses;
    }
    return ms;
  }

  #arrive(): void {
    if (this.#isOver) return;
    if (isCut(this.#from, this.#to) || this.#network.time.nowMs < this.#to.frozenUntilMs) {
      this.#stopped++;
      return;
    }
    const item = this.#queue.shift()!;
    if (item instanceof Uint8Array) this.pendingBytes -= item.length;
    this.#deliver(item);
  }
}

function lendingTo(events: TcpEvents): TcpEvents {
  const onData = (received: Uint8Array) => {
    const buffer = new ReceiveBuffer(received);
    events.onData(buffer.bytes);
    buffer.unpin();
  };
  return { ...events, onData };
}

/** Both ends of a connection. */
class Connection {
  readonly socket: SimulatedServerSocket;
  readonly stream: SimulatedStream;
  readonly #network: SimulatedNetwork;
  readonly #ends: Ends;
  readonly #up: Pipe;
  readonly #down: Pipe;

  constructor(network: SimulatedNetwork, ends: Ends) {
    this.#network = network;
    this.#ends = ends;
    const { client, events, server } = ends;
    this.#up = new Pipe(network, client, server, (item) => {
      if (this.socket.isForgotten) this.#respondToReset(this.#down, item);
      else this.socket.received(item);
    });
    this.#down = new Pipe(network, server, client, (item) => {
      if (item instanceof Uint8Array) network.onResponse?.(client, ends.port, item);
      if (this.stream.isForgotten) this.#respondToReset(this.#up, item);
      else this.stream.received(item);
      this.socket.hasRoom();
    });
    this.socket = new SimulatedServerSocket(this, this.#down, network.settings.capacityBytes, ends);
    const { reusesBuffers } = network;
    if (reusesBuffers) this.socket.loans = new Loans();
    this.stream = new SimulatedStream(this, this.#up, reusesBuffers && events.borrows ? lendingTo(events) : events);
  }

  request(bytes: Uint8Array): void {
    this.#up.delay(this.#network.delayOf?.(this.#ends.client, bytes) ?? 0);
    this.#up.send(bytes);
  }

  hold(ms: number): void {
    this.#up.delay(ms);
    this.#down.delay(ms);
  }

  openEndsOf(host: string): string[] {
    const { client, port, server } = this.#ends;
    return [
      ...(client === host && this.stream.isOpen ? [`a connection to ${server}:${port}`] : []),
      ...(server === host && this.socket.isOpen ? [`a connection from ${client} on port ${port}`] : []),
    ];
  }

  isBetween(one: string, other: string): boolean {
    const { client, server } = this.#ends;
    return (client === one && server === other) || (client === other && server === one);
  }

  goOn(): void {
    this.#up.goOn();
    this.#down.goOn();
  }

  reset(): void {
    this.#up.end();
    this.#down.end();
    const { time } = this.#network;
    time.after(this.#network.latencyMs(), () => this.socket.lost());
    time.after(this.#network.latencyMs(), () => this.stream.lost("ECONNRESET"));
    this.over();
  }

  /** Simulates the death of the process on `host`: its kernel sends a reset to the peer. */
  leave(host: string): void {
    this.forget(host);
    if (this.#ends.client === host) this.#up.send("reset");
    else if (this.#ends.server === host) this.#down.send("reset");
  }

  /** Drops the connection state on `host`. Once the host is up, it responds to further data with a reset. */
  forget(host: string): void {
    if (this.#ends.client === host) this.stream.forget();
    if (this.#ends.server === host) this.socket.forget();
    this.over();
  }

  over(): void {
    if (!this.socket.isOpen && !this.stream.isOpen) this.#network.closed(this);
  }

  #respondToReset(pipe: Pipe, item: Item): void {
    if (item !== "reset") pipe.send("reset");
  }
}

/** The client end of a connection. */
class SimulatedStream implements TcpStream {
  readonly #connection: Connection;
  readonly #pipe: Pipe;
  readonly #events: TcpEvents;
  isOpen = true;
  /** Whether the owning process is dead, so that no more events fire. */
  isForgotten = false;

  constructor(connection: Connection, pipe: Pipe, events: TcpEvents) {
    this.#connection = connection;
    this.#pipe = pipe;
    this.#events = events;
  }

  get pendingBytes(): number {
    return 0; // its system has room for all
  }

  drained(): Promise<void> {
    return Promise.resolve();
  }

  write(bytes: Uint8Array): void {
    if (this.isOpen && bytes.length > 0) this.#connection.request(bytes.slice());
  }

  close(): void {
    if (!this.isOpen) return;
    this.#pipe.send("end");
    this.#ended(null);
  }

  reset(): void {
    if (!this.isOpen) return;
    this.#pipe.abort();
    this.#ended(null);
  }

  received(item: Item): void {
    if (!this.isOpen) return;
    if (item instanceof Uint8Array) this.#events.onData(item);
    else if (item === "end") this.close();
    else this.lost("ECONNRESET");
  }

  lost(code: string): void {
    if (this.isOpen) this.#ended(new NetError(code, "the connection was lost"));
  }

  forget(): void {
    this.isOpen = false;
    this.isForgotten = true;
  }

  #ended(error: Error | null): void {
    this.isOpen = false;
    this.#connection.over();
    this.#events.onEnd(error);
  }
}

/** The server end of a connection. */
class SimulatedServerSocket implements Socket {
  readonly localAddress: string;
  readonly localPort: number;
  readonly remoteAddress: string;
  readonly remotePort: number;
  handler: SocketHandler | null = null;
  loans: Loans | null = null;
  readonly #connection: Connection;
  readonly #pipe: Pipe;
  readonly #capacityBytes: number;
  readonly #received: Item[] = [];
  isOpen = true;
  /** Whether the owning process is dead, so that no more events fire. */
  isForgotten = false;
  #isPaused = false;
  #isFull = false;
  #hasEnded = false;
  #hasPeerEnded = false;

  constructor(connection: Connection, pipe: Pipe, capacityBytes: number, ends: Ends) {
    this.#connection = connection;
    this.#pipe = pipe;
    this.#capacityBytes = capacityBytes;
    this.localAddress = ends.server;
    this.localPort = ends.port;
    this.remoteAddress = ends.client;
    this.remotePort = ends.clientPort;
  }

  write(bytes: Uint8Array, start: number, end: number): number {
    if (!this.isOpen || this.#hasEnded) return SOCKET_CLOSED;
    assert(!this.#isFull, "a write before the socket had room again");
    const taken = Math.max(0, Math.min(end - start, this.#capacityBytes - this.#pipe.pendingBytes));
    if (taken > 0) this.#pipe.send(bytes.slice(start, start + taken));
    this.#isFull = taken < end - start;
    return taken;
  }

  sendFile(head: Uint8Array, headBytes: number, file: DiskFile, position: number, length: number): number {
    const bytes = new Uint8Array(headBytes + length);
    bytes.set(head.subarray(0, headBytes));
    if (file.read(bytes, headBytes, length, position) < length) return FILE_TOO_SHORT;
    return this.write(bytes, 0, bytes.length);
  }

  get isLending(): boolean {
    return this.loans?.isLending === true;
  }

  giveBack(): void {
    if (this.isOpen && this.isLending) this.loans!.giveBack(this.handler!.neededBytes!);
  }

  keepReceived(): void {
    this.loans?.keep();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#deliver();
  }

  end(): void {
    if (!this.isOpen || this.#hasEnded) return;
    this.#hasEnded = true;
    this.#pipe.send("end");
    if (this.#hasPeerEnded) this.lost();
  }

  close(): void {
    if (!this.isOpen) return;
    if (!this.#hasEnded) this.#pipe.send("end");
    this.lost();
  }

  received(item: Item): void {
    if (!this.isOpen) return;
    if (item === "reset") return this.lost();
    this.#received.push(item);
    this.#deliver();
  }

  hasRoom(): void {
    if (!this.#isFull || !this.isOpen) return;
    this.#isFull = false;
    this.handler?.onWritable();
  }

  lost(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#connection.over();
    this.handler?.onClose();
  }

  forget(): void {
    this.isOpen = false;
    this.isForgotten = true;
  }

  #deliver(): void {
    while (this.isOpen && !this.#isPaused && this.#received.length > 0) {
      const item = this.#received.shift()!;
      const loans = this.handler?.neededBytes === undefined ? null : this.loans;
      if (item instanceof Uint8Array) this.handler?.onData(loans?.lend(item) ?? item);
      else this.#peerEnded();
    }
  }

  #peerEnded(): void {
    this.#hasPeerEnded = true;
    if (this.#hasEnded) this.lost();
    else this.handler?.onEnd();
  }
}
