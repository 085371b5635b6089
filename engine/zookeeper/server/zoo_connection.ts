import { assert } from "../../core/base/assert.ts";
import { readInt32 } from "../../core/base/int64.ts";
import { uuidToBytes } from "../../core/base/uuid.ts";
import { joinFrame } from "../../core/wire/frame_splitter.ts";
import type { Frame } from "../../core/wire/frame_splitter.ts";
import { FRAME_PREFIX_BYTES } from "../../core/wire/wire_limits.ts";
import type { Socket } from "../../io/net.ts";
import type { Random } from "../../io/random.ts";
import { Connection } from "../../server/net/connection.ts";
import type { ConnectionHost } from "../../server/net/connection.ts";
import { NO_ANSWER } from "../../server/net/exchange.ts";
import { encodeEntry } from "../quorum/entries.ts";
import type { Proposals } from "../quorum/proposals.ts";
import type { Attached, ZnodeState } from "../quorum/znode_state.ts";
import { permits } from "../tree/acl.ts";
import type { TreeEvent } from "../tree/tree.ts";
import { JuteReader, JuteWriter } from "../wire/jute.ts";
import { Op, PASSWORD_BYTES, Permission, ZkError } from "../wire/protocol.ts";
import { readConnect, readRead, readWrite } from "../wire/requests.ts";
import type { ConnectRequest } from "../wire/requests.ts";
import { ZooCall, eventFrame, responseFrame } from "./call.ts";
import { Login } from "./login.ts";
import type { LoginRules } from "./login.ts";
import { executeRead } from "./reads.ts";
import type { Watcher } from "./reads.ts";
import type { Traffic } from "./traffic.ts";
import type { Watches } from "./watches.ts";
import type { StateMemory } from "../../io/state_memory.ts";
import { addedBytes } from "../tree/writes.ts";
import type { Write } from "../wire/requests.ts";

export interface SessionRules extends LoginRules {
  readonly timeoutMsMin: number;
  readonly timeoutMsMax: number;
  /** syncLimit times tickTime: a server that reaches no leader for so long closes its connections. */
  readonly syncLimitMs: number;
  readonly allowsTtl: boolean;
}

/** What the connections of one server share. */
export interface ZooHost {
  readonly rules: SessionRules;
  readonly random: Random;
  readonly state: ZnodeState;
  readonly proposals: Proposals;
  readonly watches: Watches<Watcher>;
  readonly traffic: Traffic;
  readonly memory: StateMemory;
  /** The send time of the last session report that a leader accepted. */
  readonly reportedAtMs: number;
  /** Connections with a pending attach entry (by ticket), and with an attached session (by session id). */
  readonly byTicket: Map<number, ZooConnection>;
  readonly bySession: Map<number, ZooConnection>;
  /** The response to a four-letter word; null if the word is not a command. */
  command(word: string): string | null;
}

/** Beyond this, no request is processed until the responses are written. */
const READY_BYTES_PAUSE = 1024 * 1024;
/** Beyond these the connection is closed. Events, and reads behind a write, cannot wait for a slow client. */
const READY_BYTES_MAX = 64 * 1024 * 1024;
const WATCH_BYTES_MAX = 128 * 1024 * 1024;
/** The handshake timeout, capped at a third of the session timeout so that the client can fail over in time. */
const HANDSHAKE_MS_MAX = 5_000;
/** Their cost grows with the tree. Reads queued behind a write all run in one tick, so these are not queued. */
const LONG_READS: ReadonlySet<number> = new Set([
  Op.GET_CHILDREN,
  Op.GET_CHILDREN2,
  Op.GET_ALL_CHILDREN_NUMBER,
  Op.GET_EPHEMERALS,
  Op.MULTI_READ,
]);
const CONNECT_BYTES_MAX = 1024;
const SESSION_BYTES = 512;
/** Of the memory for znodes, and in addition to it. */
const SESSIONS_SHARE = 1 / 8;
const TICKET_HALF = 2 ** 26;

const body = new JuteWriter();

/**
 * ZooConnection: one client of ZooKeeper's protocol.
 *
 *   connect -> an entry attaches the session -> writes become entries; reads are served from the tree
 *
 * Invariants:
 *  K1  responses leave in the order of the requests, except for pings, which never wait for a disk
 *  K2  a read behind a write runs right after that is applied: it sees that write, and no later one from its client
 *  K3  an event leaves before any response that shows its change, and after the one that set its watch
 */
export class ZooConnection extends Connection<ZooCall> implements Watcher {
  /** 0 until a session is attached. */
  session = 0;
  /** Whether the client has sent anything since the last report to the leader. */
  isActive = false;
  readonly #host: ConnectionHost;
  readonly #zoo: ZooHost;
  readonly #socket: Socket;
  readonly #ready = { bytes: 0 };
  /** Calls awaiting a response, oldest first. The first one is a write, or the connect request. */
  readonly #waiting: ZooCall[] = [];
  /** Buffers input until the first four bytes, which may be a command, have arrived. */
  #firstBytes: Uint8Array | null = new Uint8Array(0);
  #connect: ConnectRequest | null = null;
  #login: Login | null = null;
  #ticket = 0;
  #attachment = 0;
  /** When the attach entry was proposed. The leader starts the session's timeout no earlier than this. */
  #proposedAtMs = 0;
  #timeoutMs = 0;
  #writeCount = 0;
  #isClosingSession = false;

  constructor(host: ConnectionHost, socket: Socket, zoo: ZooHost) {
    super(host, socket);
    this.#host = host;
    this.#socket = socket;
    this.#zoo = zoo;
  }

  get remotePort(): number {
    return this.#socket.remotePort;
  }

  override onData(bytes: Uint8Array): void {
    if (this.#firstBytes === null) return super.onData(bytes);
    const first = (this.#firstBytes = Buffer.concat([this.#firstBytes, bytes]));
    if (first.length < FRAME_PREFIX_BYTES) return;
    this.#firstBytes = null;
    const text = this.#zoo.command(first.toString("latin1", 0, FRAME_PREFIX_BYTES));
    if (text === null) return super.onData(first);
    this.#sendOutOfBand(Buffer.from(text));
    this.end();
  }

  notify(event: TreeEvent, frame: Uint8Array | null): void {
    const mayRead = permits(event.acl, Permission.READ, this.#login!.identities);
    if (mayRead) this.#sendOutOfBand(frame ?? eventFrame(event, -1));
  }

  /**
   * A client trusts its session while it gets responses, so the server must stop responding once its reports may no
   * longer reach the leader (see ZnodeLeader). Returns true if it closed the connection.
   */
  closeIfUnsafe(nowMs: number): boolean {
    const silenceMsMax = Math.min(this.#timeoutMs / 3, this.#zoo.rules.syncLimitMs);
    const isUnsafe =
      this.session === 0
        ? nowMs - this.openedAt > Math.min(HANDSHAKE_MS_MAX, (this.#connect?.timeoutMs ?? Infinity) / 3)
        : nowMs - Math.max(this.#zoo.reportedAtMs, this.#proposedAtMs) > silenceMsMax;
    if (isUnsafe) this.abort(this.session === 0 ? "its handshake timed out" : "this server has no leader");
    return isUnsafe;
  }

  /** Called when this connection's attach entry is applied. */
  attached(outcome: Attached): void {
    assert(this.session === 0, "a connection is attached twice", this.session);
    const { bySession, byTicket, proposals, state } = this.#zoo;
    const call = this.#waiting[0]!;
    const { hasReadOnlyFlag, lastZxidSeen } = this.#connect!;
    byTicket.delete(this.#ticket);
    proposals.forget(call.entry!);
    if (outcome === "stale") return this.#proposeAttach(call);
    // Only a client of another ensemble, or of one that has lost its data, can be ahead of a new entry.
    if (lastZxidSeen > state.zxid && outcome !== "unknown") return this.abort("it has seen a later zxid");
    const { id, password, timeoutMs } = outcome === "unknown" ? NO_SESSION : outcome;
    body.int(0).int(timeoutMs).long(id).buffer(password);
    if (hasReadOnlyFlag) body.bool(false);
    this.#finishFirst(body.buffer(body.take()).take());
    if (outcome === "unknown") return this.end();
    [this.session, this.#attachment, this.#timeoutMs] = [id, outcome.attachment, timeoutMs];
    bySession.set(id, this);
  }

  /** Called when this connection's oldest pending write is applied. */
  executed(error: ZkError, response: JuteWriter): void {
    const { proposals, state } = this.#zoo;
    const { entry, xid } = this.#waiting[0]!;
    assert(entry !== null, "the oldest waiting call is not a write", xid); // K2
    proposals.forget(entry);
    this.#finishFirst(responseFrame(xid, state.zxid, error, response));
    while (this.#waiting[0]?.respond != null) this.#finishFirst(this.#waiting[0].respond()); // K2
  }

  /** A client without a session has missed no event, but the snapshot may hide the outcome of its entry. */
  treeReplaced(): void {
    if (this.session !== 0) return this.abort("a snapshot has replaced the tree");
    const [call] = this.#waiting;
    if (call === undefined) return;
    this.#zoo.byTicket.delete(this.#ticket);
    this.#zoo.proposals.forget(call.entry!);
    this.#proposeAttach(call);
  }

  /** After a request to close the session, the connection closes after sending the response. */
  sessionEnded(): void {
    if (!this.#isClosingSession || this.#waiting.length > 0) this.abort("its session has expired");
  }

  protected override isPipelined({ bytes, start }: Frame): boolean {
    if (this.session === 0 || this.#ready.bytes >= READY_BYTES_PAUSE) return false;
    return this.#waiting.length === 0 || !LONG_READS.has(readInt32(bytes, start + 4));
  }

  protected override dispatch(frame: Frame): ZooCall | null {
    const { bytes, end, start } = joinFrame(frame);
    const reader = new JuteReader(bytes, start, end);
    const call = new ZooCall(frame.length + FRAME_PREFIX_BYTES, this.#host.clock.monotonicMs(), this.#ready);
    this.#zoo.traffic.received++;
    this.isActive = true;
    if (this.#connect === null) return this.#begin(call, reader);
    if (this.closeIfUnsafe(call.takenUpAt)) return null;
    call.xid = reader.int();
    const op = reader.int();
    if (op === Op.PING) {
      this.#sendOutOfBand(responseFrame(call.xid, this.#zoo.state.zxid, ZkError.OK)); // K1
      call.reply = NO_ANSWER;
      this.answered(call);
    } else if (op === Op.AUTH || op === Op.SASL) this.#authenticate(call, op, reader);
    else if (this.#login!.lacksSasl) this.#refuse(call, ZkError.SASL_REQUIRED);
    else {
      const write = readWrite(op, reader);
      if (write === null) this.#read(call, op, reader);
      else if (this.#fits(write)) this.#write(call, op, bytes.subarray(start + 4, reader.at));
      else this.#inTurn(call, () => responseFrame(call.xid, this.#zoo.state.zxid, ZkError.QUOTA_EXCEEDED));
    }
    return call;
  }

  protected override onTurnEnded(): void {}

  protected override onColdRead(): void {}

  protected override onClosed(): void {
    const { bySession, byTicket, proposals, watches } = this.#zoo;
    watches.forget(this);
    byTicket.delete(this.#ticket);
    if (bySession.get(this.session) === this) bySession.delete(this.session);
    for (const { entry } of this.#waiting.splice(0)) if (entry !== null) proposals.forget(entry);
  }

  #begin(call: ZooCall, reader: JuteReader): ZooCall | null {
    const { random, rules } = this.#zoo;
    if (call.header.frameBytes > CONNECT_BYTES_MAX) return (this.abort("it speaks another protocol"), null);
    const request = readConnect(reader);
    if (request.sessionId === 0 && !this.#hasRoomForSession()) return (this.close(), null);
    const password = request.sessionId === 0 ? new Uint8Array(PASSWORD_BYTES) : new Uint8Array(request.password);
    if (request.sessionId === 0) uuidToBytes(random.uuid(), password);
    // No session has an id that a double cannot hold.
    const sessionId = Number.isSafeInteger(request.sessionId) ? request.sessionId : -1;
    const timeoutMs = Math.max(rules.timeoutMsMin, Math.min(rules.timeoutMsMax, request.timeoutMs));
    this.#connect = { ...request, sessionId, password, timeoutMs };
    this.#login = new Login(rules, random, this.remoteAddress, this.#socket.identity?.subject ?? null);
    this.#waiting.push(call);
    this.#proposeAttach(call);
    return call;
  }

  /** A session outlives its connection. It has its own limit, so that a client can still come to delete znodes. */
  #hasRoomForSession(): boolean {
    const { memory, state } = this.#zoo;
    const sessionsMax = Math.floor((SESSIONS_SHARE * memory.limits.bytesOf("znodes")) / SESSION_BYTES);
    if (state.sessions.size < sessionsMax) return true;
    const fields = { sessionsMax, peer: this.remoteAddress };
    this.#host.logger.warn("a new ZooKeeper session is refused: clients must close theirs, or let them expire", fields);
    return false;
  }

  #proposeAttach(call: ZooCall): void {
    const { byTicket, proposals, random, state } = this.#zoo;
    const { password, sessionId: session, timeoutMs } = this.#connect!;
    const ticket = (this.#ticket = 1 + random.below(TICKET_HALF) * TICKET_HALF + random.below(TICKET_HALF));
    byTicket.set(ticket, this);
    this.#proposedAtMs = this.#host.clock.monotonicMs();
    call.entry = encodeEntry({ kind: "attach", ticket, session, password, timeoutMs, knownZxid: state.zxid });
    proposals.add(call.entry);
  }

  /** Decided before the write is proposed, because the servers' memory may differ. */
  #fits(write: Write): boolean {
    const { memory, state } = this.#zoo;
    return memory.admit("znodes", addedBytes(write, state.tree), write.kind === "create" ? "new" : "growth") === null;
  }

  #write(call: ZooCall, op: number, bytes: Uint8Array): void {
    const {
      proposals,
      rules: { allowsTtl },
    } = this.#zoo;
    call.entry = encodeEntry({
      kind: "request",
      session: this.session,
      attachment: this.#attachment,
      number: this.#writeCount++,
      allowsTtl,
      identities: this.#login!.identities,
      bytes,
    });
    this.#waiting.push(call);
    proposals.add(call.entry);
    if (op !== Op.CLOSE_SESSION) return;
    this.#isClosingSession = true;
    this.end();
  }

  #read(call: ZooCall, op: number, reader: JuteReader): void {
    const { state, watches } = this.#zoo;
    if (op === Op.RECONFIG) {
      return this.#inTurn(call, () => responseFrame(call.xid, state.zxid, ZkError.RECONFIG_DISABLED));
    }
    const read = readRead(op, reader);
    if (read === null) return this.#refuse(call, ZkError.UNIMPLEMENTED);
    const { identities } = this.#login!;
    this.#inTurn(call, () => {
      const context = { tree: state.tree, watches, watcher: this, session: this.session, identities, out: body };
      return responseFrame(call.xid, state.zxid, executeRead(read, context), body);
    });
    const watchBytesMax = Math.min(WATCH_BYTES_MAX, this.#zoo.memory.limits.bytesOf("znodes"));
    if (watches.bytesOf(this) > watchBytesMax) this.#overLimit("its watches take too much memory");
  }

  /** Authentication applies to later requests immediately, but its response keeps the request order. */
  #authenticate(call: ZooCall, op: number, reader: JuteReader): void {
    const login = this.#login!;
    const scheme = op === Op.AUTH ? (reader.int(), reader.string()) : "sasl";
    const proof = reader.buffer() ?? new Uint8Array(0);
    const token = op === Op.SASL ? login.stepSasl(proof) : null;
    if (op === Op.SASL ? token === null : !login.authenticate(scheme, proof)) {
      this.#host.logger.warn("a ZooKeeper client failed to authenticate", { peer: this.remoteAddress });
      const isRequired = op === Op.SASL && login.lacksSasl;
      return this.#refuse(call, isRequired ? ZkError.SASL_REQUIRED : ZkError.AUTH_FAILED);
    }
    this.#inTurn(call, () => responseFrame(call.xid, 0, ZkError.OK, token === null ? body : body.buffer(token)));
  }

  #refuse(call: ZooCall, error: ZkError): void {
    this.#inTurn(call, () => responseFrame(call.xid, 0, error));
    this.end();
  }

  #inTurn(call: ZooCall, respond: () => Uint8Array): void {
    if (this.#waiting.length === 0) return this.#finish(call, respond());
    call.respond = respond;
    this.#waiting.push(call);
  }

  #finishFirst(response: Uint8Array): void {
    const call = this.#waiting.shift();
    if (call !== undefined) this.#finish(call, response);
  }

  #finish(call: ZooCall, response: Uint8Array): void {
    this.#zoo.traffic.responded(this.#host.clock.monotonicMs() - call.takenUpAt);
    this.answered(call.setReply(response));
    this.#checkBacklog();
  }

  /** K3 */
  #sendOutOfBand(bytes: Uint8Array): void {
    this.#zoo.traffic.sent++;
    this.interject(new ZooCall(0, this.#host.sweptAt, this.#ready).setReply(bytes));
    this.#checkBacklog();
  }

  #checkBacklog(): void {
    const isAlone = this.inFlight <= 1;
    if (this.#ready.bytes > READY_BYTES_MAX && !isAlone) this.#overLimit("it does not read its responses");
  }

  #overLimit(reason: string): void {
    this.#host.logger.warn(`closing a ZooKeeper connection: ${reason}`, { peer: this.remoteAddress });
    this.close();
  }
}

/** Clients look at either number to learn that their session has expired. */
const NO_SESSION = { id: 0, timeoutMs: 0, password: new Uint8Array(PASSWORD_BYTES) };
