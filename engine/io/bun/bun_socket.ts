/**
 * Connections over Bun's own sockets, plain or encrypted, where the reactor cannot serve. See net_system.ts.
 */
import type { Socket as BunSocket, SocketHandler as BunHandlers } from "bun";
import type { Native } from "../../../native/native.ts";
import { assert } from "../../core/base/assert.ts";
import { subjectOf } from "../../core/model/distinguished_name.ts";
import type { DiskFile } from "../disk.ts";
import { HANDSHAKE_MS_MAX, LEAVING_BYTES_MAX, LEAVING_MS_MAX } from "../leaving.ts";
import type { LeavingCount } from "../leaving.ts";
import { NOT_TRUSTED, NO_HANDSHAKE, SOCKET_CLOSED, plainAddress } from "../net.ts";
import type {
  ListenOptions, PeerIdentity, Socket, SocketAddresses, SocketHandler, TlsListening,
} from "../net.ts";
import { sendCopied } from "../send_copied.ts";

/** Bytes of a file that are read and written in one step. */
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

/** For Bun.listen. */
export function handlersFor(
  options: ListenOptions,
  native: Native,
  leaving: LeavingCount,
): BunHandlers<undefined> {
  const sockets = new WeakMap<BunSocket<undefined>, PortableSocket>();
  return {
    ...eventsOf((bun) => sockets.get(bun)),
    open(bun) {
      const { buffers: { receiveBytes, sendBytes }, tls } = options;
      const { fd } = bun as unknown as { readonly fd: number }; // Bun has it, its types do not
      bun.setNoDelay(true);
      if (sendBytes > 0) native.setSendBuffer(fd, sendBytes);
      if (receiveBytes > 0) native.setReceiveBuffer(fd, receiveBytes);
      const addresses = {
        localAddress: plainAddress(bun.localAddress), localPort: bun.localPort,
        remoteAddress: plainAddress(bun.remoteAddress), remotePort: bun.remotePort,
      };
      const own = tls === undefined ? bun : upgraded(bun, tls, () => socket);
      const socket: PortableSocket = new PortableSocket(own, addresses, leaving, tls !== undefined);
      if (tls === undefined) sockets.set(bun, socket);
      // Before any handshake, so that limits of connections hold for clients that never finish one.
      socket.handler = options.accept(socket);
      if (socket.handler === null) socket.close();
    },
  };
}

type SocketOf = (bun: BunSocket<undefined>) => PortableSocket | undefined;

function eventsOf(socketOf: SocketOf): BunHandlers<undefined> {
  return {
    data: (bun, bytes) => socketOf(bun)?.received(bytes),
    drain: (bun) => socketOf(bun)?.handler?.onWritable(),
    end: (bun) => socketOf(bun)?.peerEnded(),
    close: (bun) => socketOf(bun)?.closed(),
    // Bun closes the socket itself after a system error; an exception of ours must not leave it open.
    error: (bun) => socketOf(bun)?.cut(),
  };
}

/** The same connection, encrypted from its first byte. */
function upgraded(
  plain: BunSocket<undefined>,
  listening: TlsListening,
  socketOf: () => PortableSocket,
): BunSocket<undefined> {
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
      ...eventsOf(socketOf),
      handshake: (_, isDone, error) => {
        const socket = socketOf();
        const problem = socket.secured(isDone, clientAuth === "required", trustsNobody);
        if (problem === null) return;
        const code = (error as { code?: string } | null)?.code ?? "no code";
        // Load balancers and controllers connect and hang up, to see whether the port is open.
        if (code === "ECONNRESET") return;
        onRefused?.(socket.remoteAddress, `${problem} (${code})`);
      },
    },
  };
  const [, bun] = plain.upgradeTLS<undefined>(upgrade as unknown as Bun.TLSUpgradeOptions<undefined>);
  LATEST.set(listening, bun);
  return bun;
}

/** One connection. File ranges are read and written in pieces. It is closed in two steps: see leaving.ts. */
class PortableSocket implements Socket {
  readonly #leaving: LeavingCount;
  readonly #bun: BunSocket<undefined>;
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
  /** Until the handshake is over, and then until the peer has closed its side. */
  #timer: ReturnType<typeof setTimeout> | null = null;

  constructor(
    bun: BunSocket<undefined>,
    addresses: SocketAddresses,
    leaving: LeavingCount,
    isEncrypted: boolean,
  ) {
    this.#leaving = leaving;
    this.#bun = bun;
    this.localAddress = addresses.localAddress;
    this.localPort = addresses.localPort;
    this.remoteAddress = addresses.remoteAddress;
    this.remotePort = addresses.remotePort;
    if (!isEncrypted) return;
    this.identity = null;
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
      return isDone ? NOT_TRUSTED : NO_HANDSHAKE;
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
    // Before the handshake there is no response to lose.
    if (this.identity === null || !this.#leaving.begin()) return this.cut();
    this.#isLeaving = true;
    this.#bun.unref();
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
    handler?.onClose();
  }
}
