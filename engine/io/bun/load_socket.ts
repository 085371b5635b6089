import type { Native } from "../../../native/native.ts";
import { loadNative } from "../../../native/native.ts";

/**
 * The load generator's side of a TCP connection: what the socket does not take stays with the caller,
 * and bytes that nobody looks at are dropped in the kernel, without a copy into JavaScript.
 */
export interface LoadSocket {
  /** Bytes of [start, end) that the socket took, fewer when it is full (`onWritable` follows); -1: closed. */
  write(bytes: Uint8Array, start: number, end: number): number;
  close(): void;
}

export interface LoadSocketEvents {
  /** `bytes` are the receiver's until it returns. */
  onData(bytes: Uint8Array): void;
  /** How many of the next bytes nobody needs to see, asked after each `onData`. */
  unwantedBytes(): number;
  /** How many come next of an answer that is mostly unwanted; 0: whatever comes may come through Bun. */
  headBytes(): number;
  /** So many of the unwanted ones were dropped. */
  onDropped(count: number): void;
  onWritable(): void;
  /** Once; null after `close()` or an orderly end of the peer. */
  onEnd(error: Error | null): void;
}

export type ConnectLoad = (host: string, port: number, events: LoadSocketEvents) => Promise<LoadSocket>;

/** Fewer are read with the next event: a system call of their own would cost more. */
const DROPPED_AT_ONCE_MIN = 16 * 1024;
/** What one event drops before other connections have their turn. */
const DROPPED_PER_EVENT_MAX = 8 * 1024 * 1024;

type BunSocket = Bun.Socket<undefined>;

/** Rejects with the system's error when nobody answers. */
export async function connectLoad(
  host: string,
  port: number,
  events: LoadSocketEvents,
): Promise<LoadSocket> {
  const native = loadNative();
  const head = new Uint8Array(HEAD_BYTES_MAX);
  let ended = false;
  const end = (error: Error | null): void => {
    if (ended) return;
    ended = true;
    events.onEnd(error);
  };
  const socket = await Bun.connect({
    hostname: host,
    port,
    socket: {
      open: (opened) => void opened.setNoDelay(true),
      data: (from, bytes) => {
        events.onData(bytes);
        if (native.capabilities.sendfile) receivePastBun(native, from, events, head);
      },
      drain: () => events.onWritable(),
      close: () => end(null),
      error: (_socket, error) => end(error),
      end: (from) => {
        from.end();
        end(null);
      },
    },
  });
  return {
    write: (bytes, start, stop) => {
      if (ended) return -1;
      const taken = socket.write(bytes, start, stop - start);
      return taken < 0 ? -1 : taken;
    },
    close: () => {
      socket.end();
      end(null);
    },
  };
}

/**
 * Asks again so many times when nothing is there, before it is left to Bun's loop: what Bun reads, up to half
 * a MiB at a time, is copied twice, into new memory (bench/suites/generator.ts).
 */
const EMPTY_READS_MAX = 200;

/** Of a head, at most so much at a time. */
const HEAD_BYTES_MAX = 4096;

/** What Bun has not read is not lost to it: an end or an error shows again at its next read. */
function receivePastBun(native: Native, socket: BunSocket, events: LoadSocketEvents, head: Uint8Array): void {
  const { fd } = socket as unknown as { readonly fd: number };
  let empty = 0;
  for (let done = 0; done < DROPPED_PER_EVENT_MAX && empty < EMPTY_READS_MAX; ) {
    const unwanted = events.unwantedBytes();
    const wanted = unwanted > 0 ? 0 : Math.min(events.headBytes(), HEAD_BYTES_MAX);
    if (unwanted < DROPPED_AT_ONCE_MIN && wanted === 0) return;
    const received = wanted > 0 ? native.recv(fd, head, 0, wanted) : native.recvDiscard(fd, unwanted);
    if (received === 0) return;
    if (received < 0) {
      empty++;
      continue;
    }
    empty = 0;
    done += received;
    if (wanted > 0) events.onData(head.subarray(0, received));
    else events.onDropped(received);
  }
}
