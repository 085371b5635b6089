/**
 * Connections over Bun's own sockets, plain or encrypted, where the reactor cannot serve. See net_system.ts.
 */
import type { Socket as BunSocket, SocketHandler as BunHandlers } from "bun";
import type { Native } from "../../../native/native.ts";
import type { LeavingCount } from "../leaving.ts";
import { plainAddress } from "../net.ts";
import type { ListenOptions, TlsListening } from "../net.ts";
import { PortableSocket } from "../portable_socket.ts";

/**
 * Bun caches a context built from PEM only while a socket, even a closed one, refers to it. Without this reference an
 * idle listener would lose its session ticket key.
 */
const LATEST = new WeakMap<TlsListening, BunSocket<undefined>>();

/** Bun supports these server options, but its type declarations omit them. */
interface ServerUpgrade {
  readonly isServer: true;
  readonly allowHalfOpen: true;
  readonly tls: object;
  readonly socket: BunHandlers<undefined>;
}

/** For Bun.listen. */
export function handlersFor(options: ListenOptions, native: Native, leaving: LeavingCount): BunHandlers<undefined> {
  const sockets = new WeakMap<BunSocket<undefined>, PortableSocket>();
  return {
    ...eventsOf((bun) => sockets.get(bun)),
    open(bun) {
      const {
        buffers: { receiveBytes, sendBytes },
        tls,
      } = options;
      const { fd } = bun as unknown as { readonly fd: number }; // missing from Bun's types
      bun.setNoDelay(true);
      if (sendBytes > 0) native.setSendBuffer(fd, sendBytes);
      if (receiveBytes > 0) native.setReceiveBuffer(fd, receiveBytes);
      const addresses = {
        localAddress: plainAddress(bun.localAddress),
        localPort: bun.localPort,
        remoteAddress: plainAddress(bun.remoteAddress),
        remotePort: bun.remotePort,
      };
      const own = tls === undefined ? bun : upgraded(bun, tls, () => socket);
      const socket: PortableSocket = new PortableSocket(own, addresses, leaving, options);
      if (tls === undefined) sockets.set(bun, socket);
      socket.accept();
    },
  };
}

type SocketOf = (bun: BunSocket<undefined>) => PortableSocket | undefined;

export function eventsOf(socketOf: SocketOf): BunHandlers<undefined> {
  return {
    data: (bun, bytes) => socketOf(bun)?.received(bytes),
    drain: (bun) => socketOf(bun)?.handler?.onWritable(),
    end: (bun) => socketOf(bun)?.peerEnded(),
    close: (bun) => socketOf(bun)?.closed(),
    // Bun closes the socket itself after a system error; an exception of ours must not leave it open.
    error: (bun, error) => socketOf(bun)?.fail(error),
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
    tls: { ...context, requestCert: clientAuth !== "none", rejectUnauthorized: clientAuth === "required" },
    socket: {
      ...eventsOf(socketOf),
      handshake: (_, isDone, error) => {
        const socket = socketOf();
        const problem = socket.secured(isDone, clientAuth === "required", trustsNobody);
        if (problem === null) return;
        const code = (error as { code?: string } | null)?.code;
        // Load balancers and controllers connect and hang up, to see whether the port is open.
        if (code === "ECONNRESET") return;
        onRefused?.(socket.remoteAddress, code === undefined ? problem : `${problem} (${code})`);
      },
    },
  };
  const [, bun] = plain.upgradeTLS<undefined>(upgrade as unknown as Bun.TLSUpgradeOptions<undefined>);
  LATEST.set(listening, bun);
  return bun;
}
