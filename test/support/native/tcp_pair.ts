import { EAGAIN } from "../../../native/errno.ts";
import { loadNative } from "../../../native/native.ts";
import { loadCompiledShim, loadTinyccShim } from "../../../native/shim_build.ts";
import type { ShimSymbols } from "../../../native/symbols.ts";

/**
 * Two ends of one TCP connection over loopback as bare descriptors, so that no event loop reads from
 * or writes to them behind a test's back. Both are non-blocking.
 */
export interface TcpPair {
  readonly near: number;
  readonly far: number;
  /** Closes what is still open. */
  close(): void;
  /** The test closed this end itself. */
  forget(fd: number): void;
}

const AF_INET = 2;
const ADDRESS_BYTES = 16;

let c: ShimSymbols | null = null;

function checked(result: number, what: string): number {
  if (result < 0) throw new Error(`${what} failed`);
  return result;
}

export function tcpPair(): TcpPair {
  c ??= loadNative().build === "tcc" ? loadTinyccShim() : loadCompiledShim();
  const close = c.mr_close;
  const address = Uint8Array.from({ length: ADDRESS_BYTES }, (_, at) => [AF_INET, 0, 0, 0, 127, 0, 0, 1][at] ?? 0);
  const listener = checked(c.mr_tcp_socket(AF_INET), "socket");
  checked(c.mr_bind(listener, address, ADDRESS_BYTES), "bind");
  checked(c.mr_listen(listener, 1), "listen");
  const near = checked(c.mr_tcp_socket(AF_INET), "socket");
  c.mr_connect(near, address, ADDRESS_BYTES);
  let far = -EAGAIN;
  while (far === -EAGAIN) far = c.mr_accept(listener, new Uint8Array(64));
  checked(far, "accept");
  close(listener);
  const openFds = new Set([near, far]);
  return {
    near,
    far,
    close() {
      for (const fd of openFds) close(fd);
      openFds.clear();
    },
    forget: (fd) => openFds.delete(fd),
  };
}

const [SOL_SOCKET, SO_SNDBUF, SO_RCVBUF] = [1, 7, 8];

/** Of an end of a pair. */
export const sendBufferOf = (fd: number) => c!.mr_get_option(fd, SOL_SOCKET, SO_SNDBUF);
export const receiveBufferOf = (fd: number) => c!.mr_get_option(fd, SOL_SOCKET, SO_RCVBUF);
