import type { Socket as BunSocket, SocketHandler as BunHandlers } from "bun";
import { assert } from "../../core/base/assert.ts";
import { subjectOf } from "../../core/model/distinguished_name.ts";
import { SOCKET_CLOSED, plainAddress } from "../net.ts";
import type { ListenOptions, PeerIdentity, Socket, SocketHandler, TlsListening } from "../net.ts";
import { sendCopied } from "../send_copied.ts";
import type { DiskFile } from "../disk.ts";

/** How long a stranger may take until the connection is encrypted. */
const HANDSHAKE_MS_MAX = 15_000;

/** How long a peer may take to close its side, and how much it may still send meanwhile. */
const LEAVING_MS_MAX = 2_000;
const LEAVING_BYTES_MAX = 16 * 1024 * 1024;

/** Bytes of a file that are read and encrypted in one step. */
const COPY_BYTES = 256 * 1024;
/** Filled and written within one call, by all connections. */
let copyBuffer: Uint8Array | null = null;

/**
 * Bun keeps what it has made of PEM texts only while a socket refers to it, be it a closed one. Without one,
 * a quiet listener would lose the key by which clients resume their sessions.
 */
const LATEST = new WeakMap<TlsListening, BunSocket<undefined>>();

/** Bun knows both for servers, its types do not. */
interface ServerUpgrade {
  readonly isServer: true;
  readonly allowHalfOpen: true;
  readonly tls: object;
  readonly socket: BunHandlers<undefined>;
}

/**
 * Takes an accepted connection over, encrypted from its first byte. The handler is asked for at once, so that
 * limits of connections hold for those, too, who never finish; it gets no bytes before the handshake is over.
 */
export function acceptTls(
  plain: BunSocket<undefined>,
  options: ListenOptions,
  listening: TlsListening,
): void {
  const { clientAuth, identity, onRefused } = listening;
  const { context, trustsNobody } = identity;
  const upgrade: ServerUpgrade = {
    isServer: true,
    allowHalfOpen: true,
    tls: {
      ...context,
      requestCert: clientAuth !== "none",
      rejectUnauthorized: clientAuth === "required",
    },
    socket: {
      handshake: (_, isDone, error) => {
        const problem = socket.secured(isDone, clientAuth === "required", trustsNobody);
        if (problem === null) return;
        const code = (error as { code?: string } | null)?.code ?? "no code";
        // Load balancers and controllers connect and hang up, to see whether the port is open.
        if (code === "ECONNRESET") return;
        onRefused?.(socket.remoteAddress, `${problem} (${code})`);
      },
      data: (_, bytes) => socket.received(bytes),
      drain: () => socket.handler?.onWritable(),
      end: () => socket.peerEnded(),
      close: () => socket.closed(),
      error: () => socket.cut(),
    },
  };
  const address = {
    localAddress: plainAddress(plain.localAddress),
    localPort: plain.localPort,
    remoteAddress: plainAddress(plain.remoteAddress),
    remotePort: plain.remotePort,
  };
  const [, bun] = plain.upgradeTLS<undefined>(upgrade as unknown as Bun.TLSUpgradeOptions<undefined>);
  LATEST.set(listening, bun);
  const socket: TlsSocket = new TlsSocket(bun, address);
  const handler = options.accept(socket);
  if (handler === null) socket.cut();
  else socket.handler = handler;
}

interface Addresses {
  readonly localAddress: string;
  readonly localPort: number;
  readonly remoteAddress: string;
  readonly remotePort: number;
}

/**
 * One encrypted connection. What leaves is encrypted in this process: so ranges of files are read, in pieces,
 * and nothing is sent beside the event loop. It is closed in two steps, as in net_system.ts.
 */
class TlsSocket implements Socket {
  readonly #bun: BunSocket<undefined>;
  readonly localAddress: string;
  readonly localPort: number;
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly besideBytes = 0;
  handler: SocketHandler | null = null;
  identity: PeerIdentity | null = null;
  #isOpen = true;
  #hasEnded = false;
  #isLeaving = false;
  #droppedBytes = 0;
  /** Until the handshake is over, and then until the peer has closed its side. */
  #timer: ReturnType<typeof setTimeout> | null;

  constructor(bun: BunSocket<undefined>, addresses: Addresses) {
    this.#bun = bun;
    this.localAddress = addresses.localAddress;
    this.localPort = addresses.localPort;
    this.remoteAddress = addresses.remoteAddress;
    this.remotePort = addresses.remotePort;
    this.#timer = setTimeout(() => this.cut(), HANDSHAKE_MS_MAX);
    this.#timer.unref();
  }

  /** Returns why the peer is not let in, or null. */
  secured(isDone: boolean, needsCertificate: boolean, trustsNobody: boolean): string | null {
    this.#stopTimer();
    const certificate = isDone ? this.#bun.getPeerCertificate()?.raw ?? null : null;
    // Whoever shows a certificate shows a good one, also where none is needed.
    const isWelcome = certificate === null ? !needsCertificate : this.#bun.authorized && !trustsNobody;
    if (!isDone || !isWelcome) {
      this.cut();
      if (isDone) return "its certificate is not trusted";
      return "it does not use TLS, shares no protocol or cipher, or does not trust this certificate";
    }
    const subject = certificate === null ? null : subjectOf(certificate);
    this.identity = { subject, serverName: this.#bun.getServername() || null };
    return null;
  }

  received(bytes: Uint8Array): void {
    if (!this.#isLeaving) return this.handler?.onData(bytes);
    this.#droppedBytes += bytes.length;
    if (this.#droppedBytes > LEAVING_BYTES_MAX) this.cut();
  }

  write(bytes: Uint8Array, start: number, end: number): number {
    if (!this.#isOpen) return SOCKET_CLOSED;
    const taken = this.#bun.write(bytes, start, end - start);
    if (taken >= 0) return taken;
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
    const buffer = (copyBuffer ??= new Uint8Array(COPY_BYTES));
    const range = { head, headBytes, file, position, length };
    return sendCopied(range, buffer, (...bytes) => this.write(...bytes));
  }

  sendFileBeside(): null {
    return null;
  }

  giveBack(): void {}

  pause(): void {
    if (this.#isOpen) this.#bun.pause();
  }

  resume(): void {
    if (this.#isOpen) this.#bun.resume();
  }

  end(): void {
    if (!this.#isOpen) return;
    this.#hasEnded = true;
    this.#bun.shutdown();
  }

  peerEnded(): void {
    this.handler?.onEnd();
    if (this.#hasEnded || this.#isLeaving) this.#bun.end();
  }

  close(): void {
    if (!this.#isOpen) return;
    if (this.identity === null) return this.cut(); // before the handshake there is no answer to lose
    this.#isLeaving = true;
    this.#bun.resume();
    this.#bun.shutdown();
    this.#stopTimer();
    this.#timer = setTimeout(() => this.cut(), LEAVING_MS_MAX);
    this.#timer.unref();
    this.#detach();
  }

  /** At once, whatever the peer sees of it. */
  cut(): void {
    this.#bun.terminate();
  }

  closed(): void {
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
    handler?.onClose();
  }
}
