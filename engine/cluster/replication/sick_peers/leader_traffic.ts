import type { Client } from "../../client/client.ts";

interface Leader {
  clients: Client[];
  receivedBytes: number;
  /** Null until the leader is first examined. */
  heardMs: number | null;
}

/** LeaderTraffic: notices a leader from which nothing arrives, on any of the connections that replicate from it. */
export class LeaderTraffic {
  readonly #leaders = new Map<number, Leader>();

  connected(leaderId: number, client: Client): void {
    const leader = this.#leaderOf(leaderId);
    leader.clients = [...leader.clients.filter(({ isLost }) => !isLost), client];
  }

  /** Returns 0 if bytes have arrived since the previous call, and null at the first call without any. */
  quietMs(leaderId: number, nowMs: number): number | null {
    const leader = this.#leaderOf(leaderId);
    const receivedBytes = leader.clients.reduce((sum, client) => sum + client.receivedBytes, 0);
    const { heardMs } = leader;
    const hasArrived = receivedBytes !== leader.receivedBytes;
    leader.receivedBytes = receivedBytes;
    if (hasArrived || heardMs === null) leader.heardMs = nowMs;
    if (hasArrived) return 0;
    return heardMs === null ? null : nowMs - heardMs;
  }

  /** This node follows nothing of that leader any more. */
  forget(leaderId: number): void {
    this.#leaders.delete(leaderId);
  }

  #leaderOf(leaderId: number): Leader {
    let leader = this.#leaders.get(leaderId);
    if (leader === undefined) this.#leaders.set(leaderId, (leader = { clients: [], receivedBytes: 0, heardMs: null }));
    return leader;
  }
}
