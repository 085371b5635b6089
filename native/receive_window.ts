import type { ShimSymbols } from "./symbols.ts";

const SOL_SOCKET = 1;
const SO_RCVBUF = 8;
const SO_BUF_LOCK = 72;
const RECEIVE_LOCK = 2;
const IPPROTO_TCP = 6;
const TCP_WINDOW_CLAMP = 10;

/**
 * Clamps the advertised window and suspends buffer autotuning; Infinity undoes both. Shrinking SO_RCVBUF instead would
 * drop data within the advertised window. Before Linux 5.14 autotuning continues and may widen the window again.
 */
export function clampReceiveWindow(c: ShimSymbols, fd: number, bytes: number): void {
  const isClamped = bytes < Infinity;
  const locks = c.mr_get_option(fd, SOL_SOCKET, SO_BUF_LOCK);
  if (locks >= 0)
    c.mr_set_option(fd, SOL_SOCKET, SO_BUF_LOCK, isClamped ? locks | RECEIVE_LOCK : locks & ~RECEIVE_LOCK);
  const bufferBytes = c.mr_get_option(fd, SOL_SOCKET, SO_RCVBUF);
  if (bufferBytes > 0) c.mr_set_option(fd, IPPROTO_TCP, TCP_WINDOW_CLAMP, Math.min(bytes, bufferBytes));
}
