/** Decides whether a connection has missed a deadline. No I/O, and no clock: time is as coarse as the sweeps. */
import type { MonotonicMs } from "../../core/model/offsets.ts";
import { LINGER_MS_MAX, RECEIVE_BYTES_PER_SECOND_MIN, RECEIVE_GRACE_MS, STALL_MS_MIN } from "./broker_limits.ts";

export type Deadline =
  /** The peer has everything, and does not close its side. */
  | "linger"
  /** The peer does not read, and its response keeps a deleted segment on the disk. */
  | "deleted file"
  /** A request keeps arriving, but below the minimum rate. */
  | "slow request"
  /** These three have the same limit, because a process may be halted or a machine asleep at any point. */
  | "unread response"
  | "incomplete request"
  | "idle";

/** What one sweep leaves for the next. */
export interface Progress {
  /** When the sweep last saw the connection in use. */
  readonly activeAt: MonotonicMs;
  /** When the peer last took bytes, or had none to take. */
  readonly sentAt: MonotonicMs;
  /** Since when the connection has waited for the rest of a request, and for nothing else. */
  readonly frameBeganAt: MonotonicMs;
  /** Since when the peer has had everything, including the end of the stream. Null unless it is lingering. */
  readonly endedAt: MonotonicMs | null;
  readonly sentBytes: number;
  readonly frames: number;
}

/** A connection as a sweep finds it. */
export interface ConnectionFacts {
  readonly receivedAt: MonotonicMs;
  /** Totals since it was opened: bytes that have reached the kernel, and whole requests. */
  readonly sentBytes: number;
  readonly frames: number;
  /** Of a request that has not arrived whole. */
  readonly partialBytes: number;
  readonly inFlight: number;
  /** What its unsent bytes wait for. "socket": the socket has taken bytes that the kernel does not have yet. */
  readonly output: "nothing" | "disk" | "peer" | "socket";
  readonly holdsClosedFile: boolean;
  readonly isPaused: boolean;
  /** The server makes it wait, for a quota or for request memory. */
  readonly isHeldBack: boolean;
}

export interface DeadlineCheck {
  readonly progress: Progress;
  readonly missed: Deadline | null;
}

export function newProgress(now: MonotonicMs): Progress {
  return { activeAt: now, sentAt: now, frameBeganAt: now, endedAt: null, sentBytes: 0, frames: 0 };
}

/** `idleMsMax` below 0: idle connections stay. */
export function checkDeadlines(
  last: Progress,
  facts: ConnectionFacts,
  now: MonotonicMs,
  idleMsMax: number,
): DeadlineCheck {
  const { frames, inFlight, isPaused, output, partialBytes, sentBytes } = facts;
  if (last.endedAt !== null && output !== "socket") {
    return { progress: last, missed: now - last.endedAt > LINGER_MS_MAX ? "linger" : null };
  }

  const hasSent = sentBytes !== last.sentBytes;
  const hasNewFrame = frames !== last.frames;
  const isBlocked = output === "peer" || output === "socket";
  // A request may wait for days, but a paused socket does not tell that its peer has gone.
  const isServed = inFlight > 0 && (hasNewFrame || !isPaused);
  const isActive = facts.isHeldBack || (output === "nothing" ? isServed : hasSent);
  const awaitsFrame = partialBytes > 0 && !hasNewFrame && !isPaused && inFlight === 0;
  const progress: Progress = {
    activeAt: isActive ? now : last.activeAt,
    sentAt: hasSent || !isBlocked ? now : last.sentAt,
    frameBeganAt: awaitsFrame ? last.frameBeganAt : now,
    endedAt: last.endedAt === null ? null : now,
    sentBytes,
    frames,
  };

  if (facts.holdsClosedFile && now - progress.sentAt > STALL_MS_MIN) return { progress, missed: "deleted file" };
  const frameMs = now - progress.frameBeganAt;
  if (frameMs > RECEIVE_GRACE_MS && partialBytes < (frameMs / 1000) * RECEIVE_BYTES_PER_SECOND_MIN) {
    return { progress, missed: "slow request" };
  }
  const idleMs = now - Math.max(progress.activeAt, facts.receivedAt);
  if (idleMsMax < 0 || idleMs <= idleMsMax) return { progress, missed: null };
  if (isBlocked) return { progress, missed: "unread response" };
  return { progress, missed: partialBytes > 0 ? "incomplete request" : "idle" };
}
