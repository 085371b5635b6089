/** Decides on which connection a followed partition gets its records. No I/O and no allocation. */
import { assert } from "../../core/base/assert.ts";

/** Each mode has its own connection to the leader. */
export type Mode =
  /** Every partition starts here, and returns here after any surprise, because only a fetcher handles errors. */
  | "fetching"
  /** Outside the ISR and behind. Its large responses must not delay records that a producer waits for. */
  | "catching up"
  | "streaming light"
  | "streaming heavy";

export type ModeEvent =
  /** Its fetcher has no request, fsync or truncation in progress for it. */
  | "fetched"
  /** It has appended records from a frame. */
  | "streamed"
  /** Its disk has made no progress between two heartbeats. */
  | "stalled"
  /** Its stream has ended, or cannot continue its log. */
  | "detached";

export interface ModeFacts {
  /** Outside the ISR and below the leader's high watermark. */
  readonly isBehind: boolean;
  readonly isHeavy: boolean;
  /** The leader offers streams, and the partition is in sync, durable and not idle. */
  readonly mayStream: boolean;
}

export type ConnectionStates = Readonly<Record<Mode, { readonly isWorking: boolean }>>;

type Exits = Readonly<Partial<Record<ModeEvent, readonly Mode[]>>>;

/** Attaching acknowledges the whole log, so a change of stream goes through the fetcher's wait for an fsync. */
const STREAM_EXITS: Exits = { streamed: ["fetching"], stalled: ["fetching"], detached: ["fetching"] };

/** For each mode, the events that can occur in it, and the other modes to which they can lead. */
export const TRANSITIONS: Readonly<Record<Mode, Exits>> = {
  fetching: { fetched: ["catching up", "streaming light", "streaming heavy"] },
  "catching up": { fetched: ["fetching"] },
  "streaming light": STREAM_EXITS,
  "streaming heavy": STREAM_EXITS,
};

/** The mode that the partition would take if every connection worked. */
export function wantedMode(mode: Mode, event: ModeEvent, facts: ModeFacts): Mode {
  switch (event) {
    case "fetched":
      if (facts.isBehind) return "catching up";
      return mode === "fetching" && facts.mayStream ? streamFor(facts) : "fetching";
    case "streamed":
      return mode === streamFor(facts) ? mode : "fetching";
    case "stalled":
    case "detached":
      return "fetching";
  }
}

/**
 * A partition leaves a connection that serves it only for one that works, because new connections may be impossible.
 */
export function nextMode(mode: Mode, event: ModeEvent, facts: ModeFacts, connections: ConnectionStates): Mode {
  const exits = TRANSITIONS[mode][event];
  assert(exits !== undefined, "an event that this mode does not have", mode, event);
  const wanted = wantedMode(mode, event, facts);
  if (wanted === mode) return mode;
  assert(exits.includes(wanted), "a transition that is not in the table", mode, wanted);
  return event === "detached" || connections[wanted].isWorking ? wanted : mode;
}

function streamFor({ isHeavy }: ModeFacts): Mode {
  return isHeavy ? "streaming heavy" : "streaming light";
}
