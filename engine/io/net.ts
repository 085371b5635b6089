import type { TlsMaterial } from "../../native/tls.ts";
import type { FileReader, Soon } from "./disk.ts";
import type { Logger } from "./logger.ts";

/**
 * Net: what a broker serves its clients through: stream connections that others open.
 *
 * Implementations: SystemNet (runtime/net_system.ts), over the native reactor or the runtime's sockets;
 * SimulatedNet (simulated/net_simulated.ts), in memory.
 */
export interface Net {
  /**
   * Connections that the process has descriptors for. Whoever accepts turns the rest away: when there
   * are none left, the loop spins on connections that it cannot take.
   */
  readonly connectionsMax: number;
  /** The addresses of a host; none when nobody knows it. */
  resolve(host: string): Promise<readonly string[]>;
  /** Throws NetError. */
  listen(options: ListenOptions): Listener;
}

export interface ListenOptions {
  /** A name or address; "" is every address of this machine. */
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
  /** With the host 0.0.0.0: IPv6 is served too, where the system allows it. */
  readonly withIpv6?: boolean;
  readonly buffers: SocketBuffers;
  /** Connections that may wait to be accepted. Absent: 512. */
  readonly backlog?: number;
  /** Connections are encrypted. Absent: they are not. */
  readonly tls?: TlsListening;
  /** num.network.threads now. Absent or null: as the processors allow. */
  readonly networkThreads?: () => number | null;
  /** Hears of connections that fail for a local reason, and of system calls that the machine refuses. */
  readonly logger?: Logger | undefined;
  /** For each connection, before any of its bytes; null turns it away. */
  accept(socket: Socket): SocketHandler | null;
}

/** Makes a file range fit to be sent again, because its pages may have been evicted. It fails if that is impossible. */
export type Recheck = () => Soon<void>;

export interface TlsListening {
  readonly identity: {
    /** Keys, certificates and rules, in the form that the runtime's sockets take. */
    readonly context: object;
    /** The same for OpenSSL: another object after each change. Null: there is no key. */
    readonly material: TlsMaterial | null;
    /** True: no certificate of a peer may be accepted. */
    readonly trustsNobody: boolean;
    /** The names of the trusted certificates do not fit into a handshake. */
    readonly hasTooManyNames: boolean;
    /** Why a certificate that the TLS library has accepted is refused all the same, or null. */
    problemOf(peer: PeerChain): string | null;
  };
  readonly clientAuth: "none" | "requested" | "required";
  /** Somebody could not be let in: his address, and why. */
  readonly onRefused?: (peer: string, reason: string) => void;
}

/** A client's certificates, as DER. */
export interface PeerChain {
  readonly certificate: Uint8Array;
  issuers(): Uint8Array[];
  /** True: `issuers` is the chain the library verified. False: what the client sent, in any order. */
  readonly isVerified: boolean;
}

/** The runtimes' TLS always sends the names, so only OpenSSL can serve such a listener. */
export function hasLargeTrustStore({ clientAuth, identity }: TlsListening): boolean {
  return clientAuth !== "none" && identity.hasTooManyNames;
}

/** Reasons for `onRefused`. */
export const NOT_TRUSTED = "its certificate is not trusted";
export const NO_HANDSHAKE =
  "it does not use TLS, shares no protocol or cipher, or does not trust this certificate";
const LARGE_TRUST_STORE =
  "so large a truststore needs OpenSSL 3: restart the node with libssl.so.3 installed, or remove entries";
export const SLOW_HANDSHAKE = "it did not complete the handshake in time";

/** For the runtimes' TLS. */
export function whyNoHandshake(listening: TlsListening): string {
  return hasLargeTrustStore(listening) ? LARGE_TRUST_STORE : NO_HANDSHAKE;
}

/** `reason`: a text, or what was thrown. */
export function logReset(logger: Logger | undefined, peer: string, reason: unknown): void {
  logger?.warn(`resetting a connection: ${String(reason)}`, { peer });
}

export function logFailedAccept(logger: Logger | undefined, code: string): void {
  logger?.warn(`cannot accept connections: ${code}; check the limits of open files and memory`);
}

/** Who is at the other end of an encrypted connection. */
export interface PeerIdentity {
  /** Whom his certificate names, which was judged good (RFC 2253); null: he showed none. */
  readonly subject: string | null;
  /** The host name that the peer asked for (SNI). */
  readonly serverName: string | null;
}

/** Bytes of the kernel's buffers, as Kafka's socket.*.buffer.bytes; -1 leaves them to the system. */
export interface SocketBuffers {
  readonly sendBytes: number;
  readonly receiveBytes: number;
  /** Connections that send large answers may have a larger one for it, some at a time. Absent: no. */
  readonly isSendGrowing?: boolean;
}

export const SYSTEM_BUFFERS: SocketBuffers = { sendBytes: -1, receiveBytes: -1 };

export interface Listener {
  readonly host: string;
  /** It is bound to every IPv4 and IPv6 address. */
  readonly isDualStack?: boolean;
  /** The port that was taken. */
  readonly port: number;
  /** No more connections; those that are there stay. */
  stop(): void;
}

/** Called by the socket; never before `accept` returned, never after `onClose`. */
export interface SocketHandler {
  /** The array is the handler's, unless it tells `neededBytes`. */
  onData(bytes: Uint8Array): void;
  /**
   * So many of the bytes that came last may still be looked at. After `Socket.giveBack`, the socket may
   * overwrite all before them. Absent: all stay as they are.
   */
  readonly neededBytes?: number | undefined;
  /**
   * Something that the socket had taken could not be read: FileTooShort, a DiskFault or the error of a Recheck.
   * `onClose` follows.
   */
  onSendFailed?(error: Error): void;
  /** There is room again, after a write that took less than it was offered. May be spurious. */
  onWritable(): void;
  /** The peer will send nothing more, but may still read. */
  onEnd(): void;
  /** The last call: the connection is gone. */
  onClose(): void;
}

/** What write and sendFile return on a socket that is gone; `onClose` was called or will be. */
export const SOCKET_CLOSED = -1;
/** What sendFile returns when the file ends before the range does: the answer cannot be completed. */
export const FILE_TOO_SHORT = -2;

export class FileTooShort extends Error {
  constructor() {
    super("a file ended before the range to be sent");
  }
}

export interface SocketAddresses {
  readonly localAddress: string;
  readonly localPort: number;
  readonly remoteAddress: string;
  readonly remotePort: number;
}

/**
 * Socket: one connection. A write takes a bounded amount, into the kernel or into a queue of the socket's
 * own; what it does not take stays with the caller. An array may be reused when the call returns.
 *
 * Invariants:
 *  N1  bytes leave in the order of the calls; a call that took less than offered is followed by
 *      `onWritable`, and by no other write before it
 *  N2  after `close` or `onClose` every write returns SOCKET_CLOSED
 *
 * Errors: a broken connection is not an error but `onClose`; reading the file may throw a DiskFault.
 */
export interface Socket extends SocketAddresses {
  /** Only where connections are encrypted: null during the handshake, and there before the first `onData`. */
  readonly identity?: PeerIdentity | null | undefined;
  /** Bytes that were taken, and that the kernel does not have yet. Absent: there are none. */
  readonly pendingBytes?: number;
  /** Bytes taken of bytes[start, end), or SOCKET_CLOSED. */
  write(bytes: Uint8Array, start: number, end: number): number;
  /**
   * Sends head[0, headBytes), then `length` > 0 bytes of the file from `position`. Returns what was
   * taken of both together, or SOCKET_CLOSED, or FILE_TOO_SHORT. A socket that reads the file later calls
   * `recheck` if the range has had to wait.
   */
  sendFile(
    head: Uint8Array,
    headBytes: number,
    file: FileReader,
    position: number,
    length: number,
    recheck?: Recheck,
  ): number;
  /** Some of what `onData` brought lies in memory that will be overwritten after `giveBack`. */
  readonly isLending?: boolean;
  /** The handler's `neededBytes` may have gone down. */
  giveBack?(): void;
  /** What is needed now stays as it is for good, whatever `neededBytes` says later. */
  keepReceived?(): void;
  /**
   * Reads no further than this position of the stream, less than 2 GiB ahead; Infinity lifts the limit.
   * Absent: only `pause` stops it, after a read of the runtime's size.
   */
  readUntil?(position: number): void;
  /** Bounds what the kernel buffers of its input, unless the listener sets a size; Infinity lifts that. */
  clampWindow?(bytes: number): void;
  /** What is pending keeps a file open that its owner has closed, such as a deleted segment. */
  readonly holdsClosedFile?: boolean;
  /** No onData until `resume`; a paused socket need not notice that the peer closed. */
  pause(): void;
  resume(): void;
  /** Says that nothing more will be sent, after all that was taken. Closes once the peer did the same. */
  end(): void;
  /**
   * At once, for whom it belongs to. The peer still gets what was taken, then the end of the stream; what
   * it sends is dropped.
   */
  close(): void;
}

/** Why an address could not be listened on. */
export class NetError extends Error {
  override readonly name = "NetError";
  /** The system's name: "EADDRINUSE", "EADDRNOTAVAIL", "EACCES" ... */
  readonly code: string;

  constructor(code: string, message: string, cause?: unknown) {
    super(message, { cause });
    this.code = code;
  }
}

/** An IPv4 address that reached an IPv6 socket, in its own form. */
export function plainAddress(address: string): string {
  return /^::ffff:\d+\.\d+\.\d+\.\d+$/.test(address) ? address.slice("::ffff:".length) : address;
}

/** Listening there means listening on every address of this machine. */
export function isAnyHost(host: string): boolean {
  return host === "" || host === "::" || host === "0.0.0.0";
}
