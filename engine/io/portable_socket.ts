/** Connections over the runtime's own sockets, plain or encrypted, where the reactor cannot serve. */
import { assert } from "../core/base/assert.ts";
import { subjectOf } from "../core/model/distinguished_name.ts";
import type { FileReader } from "./disk.ts";
import { HANDSHAKE_MS_MAX, LEAVING_BYTES_MAX, LEAVING_MS_MAX } from "./leaving.ts";
import type { LeavingCount } from "./leaving.ts";
import { NOT_TRUSTED, SLOW_HANDSHAKE, SOCKET_CLOSED, logReset, whyNoHandshake } from "./net.ts";
import type { ListenOptions, PeerIdentity, Socket, SocketAddresses, SocketHandler } from "./net.ts";
import { sendCopied } from "./send_copied.ts";

/** Bytes of a file that are read and written in one step. */
const COPY_BYTES = 256 * 1024;
/** All connections share this buffer, because it is filled and written within one call. */
let copyBuffer: Uint8Array | null = null;

export interface RawCertificate {
  readonly raw?: Uint8Array;
  /** Absent if it is abbreviated. A root is its own issuer. */
  readonly issuerCertificate?: RawCertificate | undefined;
}

/** A socket of the runtime, in the shape of Bun's. */
export interface RawSocket {
  /** Whether the peer's certificate is trusted. */
  readonly authorized: boolean;
  /** Returns the bytes accepted, or a negative number if the socket is closed. */
  write(bytes: Uint8Array, start: number, length: number): number;
  pause(): void;
  resume(): void;
  unref(): void;
  /** Ends the sending side. */
  shutdown(): void;
  /** Closes after sending the accepted bytes. */
  end(): void;
  /** Closes at once: `PortableSocket.closed` is called before this returns. */
  terminate(): void;
  getPeerCertificate(isAbbreviated: boolean): RawCertificate | null;
  /** Includes out-of-order intermediates, which Node.js omits from `getPeerCertificate`. */
  getPeerX509Certificate(): RawCertificate | undefined;
  getServername(): string | undefined;
}

/** A listening socket of the runtime. */
export interface RawListener {
  readonly port: number;
  /** -1 if the runtime does not expose the descriptor. */
  readonly fd: number;
  stop(): void;
}

/** One connection. File ranges are read and written in pieces. It is closed in two steps: see leaving.ts. */
export class PortableSocket implements Socket {
  readonly #leaving: LeavingCount;
  readonly #raw: RawSocket;
  readonly #options: ListenOptions;
  readonly localAddress: string;
  readonly localPort: number;
  readonly remoteAddress: string;
  readonly remotePort: number;
  handler: SocketHandler | null = null;
  identity: PeerIdentity | null | undefined;
  #isOpen = true;
  #hasEnded = false;
  #isLeaving = false;
  #droppedBytes = 0;
  /** The handshake timeout, and later the linger timeout. */
  #timer: ReturnType<typeof setTimeout> | null = null;

  constructor(raw: RawSocket, addresses: SocketAddresses, leaving: LeavingCount, options: ListenOptions) {
    this.#leaving = leaving;
    this.#raw = raw;
    this.#options = options;
    this.localAddress = addresses.localAddress;
    this.localPort = addresses.localPort;
    this.remoteAddress = addresses.remoteAddress;
    this.remotePort = addresses.remotePort;
    if (options.tls === undefined) return;
    this.identity = null;
    this.#timer = setTimeout(() => this.fail(SLOW_HANDSHAKE), HANDSHAKE_MS_MAX);
    this.#timer.unref();
  }

  /** Runs before the handshake, so connection limits also cover clients that never finish one. */
  accept(): void {
    try {
      this.handler = this.#options.accept(this);
    } catch (error) {
      return this.fail(error);
    }
    if (this.handler === null) this.close();
  }

  /** Returns the reason for rejecting the peer, or null. */
  secured(isDone: boolean, needsCertificate: boolean, trustsNobody: boolean): string | null {
    this.#stopTimer();
    const certificate = isDone ? (this.#raw.getPeerCertificate(true)?.raw ?? null) : null;
    // A certificate that is presented must be valid, even if client authentication is optional.
    const isAccepted = certificate === null ? !needsCertificate : this.#raw.authorized && !trustsNobody;
    if (!isDone || !isAccepted) {
      this.abort();
      return isDone ? NOT_TRUSTED : whyNoHandshake(this.#options.tls!);
    }
    const issuers = (): Uint8Array[] =>
      [this.#raw.getPeerCertificate(false), this.#raw.getPeerX509Certificate() ?? null].flatMap(issuersOf);
    const { identity } = this.#options.tls!;
    const problem = certificate && identity.problemOf({ certificate, issuers, isVerified: false });
    if (problem !== null) {
      this.abort();
      return `${NOT_TRUSTED} (${problem})`;
    }
    const subject = certificate === null ? null : subjectOf(certificate);
    this.identity = { subject, serverName: this.#raw.getServername() || null };
    return null;
  }

  received(bytes: Uint8Array): void {
    if (!this.#isLeaving) return this.handler?.onData(bytes);
    this.#droppedBytes += bytes.length;
    if (this.#droppedBytes > LEAVING_BYTES_MAX) this.abort();
  }

  write(bytes: Uint8Array, start: number, end: number): number {
    if (!this.#isOpen) return SOCKET_CLOSED;
    const taken = this.#raw.write(bytes, start, end - start);
    if (taken >= 0) return taken;
    this.abort();
    return SOCKET_CLOSED;
  }

  sendFile(head: Uint8Array, headBytes: number, file: FileReader, position: number, length: number): number {
    assert(length > 0, "sendFile without file bytes", length);
    const buffer = (copyBuffer ??= new Uint8Array(COPY_BYTES));
    const range = { head, headBytes, file, position, length };
    return sendCopied(range, buffer, (...bytes) => this.write(...bytes));
  }

  pause(): void {
    if (this.#isOpen) this.#raw.pause();
  }

  resume(): void {
    if (this.#isOpen) this.#raw.resume();
  }

  end(): void {
    if (!this.#isOpen) return;
    this.#hasEnded = true;
    this.#raw.shutdown();
  }

  peerEnded(): void {
    this.handler?.onEnd();
    if (this.#hasEnded || this.#isLeaving) this.#raw.end();
  }

  close(): void {
    if (!this.#isOpen) return;
    // Before the handshake there is no response to lose.
    if (this.identity === null || !this.#leaving.begin()) return this.abort();
    this.#isLeaving = true;
    this.#raw.unref();
    this.#raw.resume();
    this.#raw.shutdown();
    this.#stopTimer();
    this.#timer = setTimeout(() => this.abort(), LEAVING_MS_MAX);
    this.#timer.unref();
    this.#detach();
  }

  /** Logs the reason, and resets the connection. */
  fail(reason: unknown): void {
    logReset(this.#options.logger, this.remoteAddress, reason);
    this.abort();
  }

  /** Closes immediately, even if the peer sees a reset. */
  abort(): void {
    this.#raw.terminate();
  }

  closed(): void {
    if (this.#isLeaving) this.#leaving.end();
    this.#isLeaving = false;
    this.#stopTimer();
    this.#detach();
  }

  #stopTimer(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  #detach(): void {
    this.#isOpen = false;
    const { handler } = this;
    this.handler = null;
    try {
      handler?.onClose();
    } catch (error) {
      logReset(this.#options.logger, this.remoteAddress, error);
    }
  }
}

function issuersOf(certificate: RawCertificate | null): Uint8Array[] {
  const issuers = new Set<RawCertificate>();
  for (let next = certificate?.issuerCertificate; next && !issuers.has(next); next = next.issuerCertificate) {
    issuers.add(next);
  }
  return [...issuers].flatMap(({ raw }) => (raw === undefined ? [] : [raw]));
}
