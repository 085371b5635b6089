/**
 *   open -> half closed -> draining -> lingering -> closed
 *     `---------+-------------^           ^
 *               `-------------------------'          Every stage can also go straight to "closed".
 */
export type ConnectionStage =
  /** It reads requests and responds to them. */
  | "open"
  /** The peer sends nothing more. The requests that have arrived are still taken up. */
  | "half closed"
  /** The server ends it. Only the requests in flight get their responses, and all other input is dropped. */
  | "draining"
  /** The socket has all responses and the end of the stream. Closing before the peer does could reset it. */
  | "lingering"
  /** It holds no memory, and its host has forgotten it. */
  | "closed";

export const NEXT_STAGES: Readonly<Record<ConnectionStage, readonly ConnectionStage[]>> = {
  open: ["half closed", "draining", "closed"],
  "half closed": ["draining", "lingering", "closed"],
  draining: ["lingering", "closed"],
  lingering: ["closed"],
  closed: [],
};

export function takesRequests(stage: ConnectionStage): boolean {
  return stage === "open" || stage === "half closed";
}
