import type { ShimSymbols } from "./symbols.ts";

const [SOL_SOCKET, SO_RCVBUF, SO_BUF_LOCK, RECEIVE_LOCK] = [1, 8, 72, 2];
const [IPPROTO_TCP, TCP_WINDOW_CLAMP] = [6, 10];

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
