import { formatHostAndPort } from "../../core/config/listener.ts";
import type { HostAndPort } from "../../core/config/member_config.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Net } from "../../io/net.ts";
import type { Random } from "../../io/random.ts";
import { Server } from "../../server/net/server.ts";
import type { Request } from "../quorum/entries.ts";
import { Proposals } from "../quorum/proposals.ts";
import type { Attached, StateListener, ZnodeState } from "../quorum/znode_state.ts";
import type { ZnodeVoter } from "../quorum/znode_voter.ts";
import type { TreeEvent } from "../tree/tree.ts";
import type { JuteWriter } from "../wire/jute.ts";
import type { ZkError } from "../wire/protocol.ts";
import { eventFrame } from "./call.ts";
import { runCommand } from "./commands.ts";
import type { ServerStatus } from "./commands.ts";
import { connectionLimits, listenOn } from "./listening.ts";
import type { Port, PortLimits } from "./listening.ts";
import type { Watcher } from "./reads.ts";
import { Traffic } from "./traffic.ts";
import { Watches } from "./watches.ts";
import { ZooConnection } from "./zoo_connection.ts";
import type { SessionRules, ZooHost } from "./zoo_connection.ts";
import type { StateMemory } from "../../io/state_memory.ts";

export type ClientPort = Port;

export interface ZooSettings extends SessionRules, PortLimits {
  readonly ports: readonly ClientPort[];
  /** 4lw.commands.whitelist */
  readonly commands: readonly string[];
  /** For `conf`. */
  readonly shown: ServerStatus["settings"];
  readonly sweepMs: number;
}

export interface ZooServerOptions {
  readonly settings: ZooSettings;
  readonly net: Net;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly state: ZnodeState;
  readonly voter: ZnodeVoter;
  readonly memory: StateMemory;
}

const LISTENER = "ZOOKEEPER";
const STOP_RESPONSES_MS_MAX = 1_000;

/**
 * Serves ZooKeeper's clients from this node's copy of the tree, and reports their sessions to the leader.
 *
 * Owner: the node, until `stop`. Errors: `listen` throws UsageError.
 */
export class ZooServer implements ZooHost, StateListener {
  readonly rules: SessionRules;
  readonly random: Random;
  readonly state: ZnodeState;
  readonly memory: StateMemory;
  readonly proposals: Proposals;
  readonly watches = new Watches<Watcher>();
  readonly traffic = new Traffic();
  readonly byTicket = new Map<number, ZooConnection>();
  readonly bySession = new Map<number, ZooConnection>();
  readonly #options: ZooServerOptions;
  readonly #server: Server<ZooConnection>;
  readonly #cancelSweep: Cancel;
  readonly #untrack: Cancel;
  readonly #startedAtMs: number;
  #reportedAtMs = -Infinity;
  #loggedMode: ServerStatus["mode"] = null;
  /** Active sessions not yet reported to a leader. */
  #unreported = new Set<number>();

  constructor(options: ZooServerOptions) {
    const { clock, settings, state, voter } = options;
    this.#options = options;
    this.rules = settings;
    this.random = options.random;
    this.state = state;
    this.memory = options.memory;
    this.#untrack = this.memory.track("znodes", () => state.tree.bytes);
    this.proposals = new Proposals(clock, voter);
    const limits = connectionLimits(settings, -1);
    this.#server = new Server({
      ...options,
      listeners: [LISTENER],
      config: () => limits,
      connect: (host, socket) => new ZooConnection(host, socket, this),
      onSweep() {},
    });
    this.#startedAtMs = clock.monotonicMs();
    this.#cancelSweep = clock.every(settings.sweepMs, () => this.#sweep());
    state.listener = this;
  }

  /** A leader needs no network to report its own sessions, so a process pause closes no connection. */
  get reportedAtMs(): number {
    return this.#options.voter.isLeading ? Infinity : this.#reportedAtMs;
  }

  /** Returns the bound addresses, in the order of the settings. */
  listen(): HostAndPort[] {
    return this.#options.settings.ports.map((port) => listenOn(this.#server, LISTENER, port));
  }

  /** Sessions survive the shutdown: their clients fail over or reconnect. */
  async stop(): Promise<void> {
    await this.#server.stop(STOP_RESPONSES_MS_MAX);
    this.#cancelSweep();
    this.#untrack();
    this.proposals.stop();
  }

  command(word: string): string | null {
    return runCommand(word, this.#options.settings.commands, () => this.status());
  }

  changed(event: TreeEvent): void {
    const notified = this.watches.fire(event.type, event.path);
    if (notified === null || notified.size === 0) return;
    const frame = eventFrame(event, this.state.zxid);
    for (const watcher of notified) watcher.notify(event, frame);
  }

  attached(ticket: number, outcome: Attached): void {
    if (typeof outcome === "object") this.bySession.get(outcome.id)?.abort("its session has moved");
    this.byTicket.get(ticket)?.attached(outcome);
  }

  /** A connection in `bySession` has the session's latest attachment, or `attached` would have closed it. */
  executed({ session }: Request, error: ZkError, body: JuteWriter): void {
    this.bySession.get(session)?.executed(error, body);
  }

  ended(session: number): void {
    this.bySession.get(session)?.sessionEnded();
  }

  replaced(): void {
    for (const connection of [...this.#server.connections]) connection.treeReplaced();
  }

  #sweep(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const connection of [...this.#server.connections]) {
      if (connection.isActive && connection.session !== 0) this.#unreported.add(connection.session);
      connection.isActive = false;
      connection.closeIfUnsafe(nowMs);
    }
    void this.#report(nowMs);
    const { mode } = this;
    if (mode === this.#loggedMode) return;
    this.#loggedMode = mode;
    if (mode === null) this.#options.logger.info("not serving: this server has no leader, or is catching up");
    else this.#options.logger.info("serving", { mode, zxid: `0x${this.state.zxid.toString(16)}` });
  }

  async #report(nowMs: number): Promise<void> {
    const active = [...this.#unreported];
    this.#unreported.clear();
    if (await this.#options.voter.submit([], active)) this.#reportedAtMs = Math.max(this.#reportedAtMs, nowMs);
    else for (const id of active) this.#unreported.add(id);
  }

  get mode(): ServerStatus["mode"] {
    const { clock, voter } = this.#options;
    if (voter.isLeading) return voter.voters.length === 1 ? "standalone" : "leader";
    if (voter.leaderId < 0 || !voter.hasCaughtUp) return null;
    if (clock.monotonicMs() - this.#reportedAtMs >= SERVING_MS) return null;
    return voter.hasVote ? "follower" : "observer";
  }

  status(): ServerStatus {
    const { clock, settings, voter } = this.#options;
    return {
      mode: this.mode,
      tree: this.state.tree,
      zxid: this.state.zxid,
      traffic: this.traffic,
      sessionCount: this.state.sessions.size,
      watchCount: this.watches.count,
      outstanding: this.proposals.count,
      uptimeMs: clock.monotonicMs() - this.#startedAtMs,
      voterCount: Math.max(1, voter.voters.length), // the log does not name a founder that votes alone
      followers: voter.followers,
      clients: Array.from(this.#server.connections, ({ inFlight, remoteAddress, remotePort }) => ({
        address: formatHostAndPort(remoteAddress, remotePort),
        inFlight,
      })),
      settings: settings.shown,
    };
  }
}

/** A follower that has not reached its leader for this long reports that it is not serving. */
const SERVING_MS = 2_000;
