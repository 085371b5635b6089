/**
 * The client's side of a TCP connection: bytes in, bytes out, one end. What the socket does not take
 * at once is kept here and sent when it drains, so `write` never loses a byte.
 */
export interface TcpStream {
  /** Keeps the array until it is sent. After the end: no effect. */
  write(bytes: Uint8Array): void;
  /** Bytes given to `write` that the system has not taken yet. */
  readonly pendingBytes: number;
  /** Bytes that have arrived and wait for the rest of their frame. Absent: `onData` gets all at once. */
  readonly heldBytes?: number;
  /** Resolves at the next moment when nothing is pending, or when the connection ended. */
  drained(): Promise<void>;
  /** After this tick nobody looks at the answer that `bytes` lie in. At most once; never required. */
  giveBack?(bytes: Uint8Array): void;
  /** Lets the process exit while the connection is open. Absent: it always may, or never. */
  unref?(): void;
  /** Orderly close (FIN): the kernel still delivers what it has taken, however late. */
  close(): void;
  /** Abortive close (RST): the kernel discards what it has not delivered yet. */
  reset(): void;
}

export interface TcpEvents {
  /** The receiver pins (pins.ts) what it needs after `onData` has returned, so the socket may reuse the rest. */
  readonly borrows?: boolean;
  /** The peer will send records, so a network thread should decrypt them. */
  readonly isBulk?: boolean;
  /** `bytes` belong to the receiver, unless it `borrows`. */
  onData(bytes: Uint8Array): void;
  /** Once, however the connection ended; null after `close()`, `reset()` or the peer's FIN. */
  onEnd(error: Error | null): void;
  /** Called when the lookup of the host's name begins, and when it ends. */
  onLookup?(isPending: boolean): void;
}

/** Whoever connects to others: the system, or a host of a simulated network. */
export interface Dialer {
  /** What messages call the other end, if every address leads to the same one. */
  readonly peer?: string | undefined;
  /** Rejects with an error whose `code` says why: ECONNREFUSED, ETIMEDOUT ... */
  connect(host: string, port: number, events: TcpEvents): Promise<TcpStream>;
}

/** Giving a smaller response back saves less than it costs. */
export const REUSED_FRAME_BYTES_MIN = 8 * 1024;
