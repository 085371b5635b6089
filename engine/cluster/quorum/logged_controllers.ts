/** Where a broker looks for the active controller, besides the addresses in its configuration. */
import { formatHostAndPort } from "../../core/config/listener.ts";
import type { ServerAddress } from "../raft/peers.ts";
import { votersOf } from "../raft/voters/voter_set.ts";
import type { FollowedLog } from "./followed_log.ts";

/** The addresses of the voters and the registered controllers in this log, committed or not. */
export function loggedControllers(log: FollowedLog, listenerName: string): ServerAddress[] {
  const { voters } = votersOf(log.controls, { version: 0, voters: [] });
  const byName = new Map<string, ServerAddress>();
  for (const listeners of [...voters.map((voter) => voter.listeners), ...log.registrations().values()]) {
    const listener = listeners.find(({ name }) => name === listenerName) ?? listeners[0];
    if (listener === undefined) continue;
    const { host, port } = listener;
    byName.set(formatHostAndPort(host, port), { host, port });
  }
  return [...byName.values()];
}

export function withoutAddresses(all: readonly ServerAddress[], known: readonly ServerAddress[]): ServerAddress[] {
  return all.filter(({ host, port }) => !known.some((each) => each.host === host && each.port === port));
}
