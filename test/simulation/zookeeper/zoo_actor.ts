/** A client that keeps its session as ZooKeeper's libraries do, and checks what ZooKeeper promises. */
import type { Dialer } from "../../../engine/io/tcp_stream.ts";
import { Op, ZkError } from "../../../engine/zookeeper/wire/protocol.ts";
import { ZooClient } from "../../support/zookeeper/client.ts";
import type { Reply, ZooSession } from "../../support/zookeeper/client.ts";
import type { SeededRandom, World } from "../world.ts";

export const SERVERS = ["z1", "z2", "z3"];
export const CLIENT_PORT = 2181;
const TIMEOUT_MS = 4_000;
const EPHEMERAL = 1;
/** The byte offset of the version in a Stat. */
const VERSION_AT = 32;

/** What all clients have seen. */
export class Findings {
  readonly violations: string[] = [];
  writes = 0;
  locks = 0;
  expiries = 0;
  holder: string | null = null;
  /** The register's highest version in a completed write or synced read. The maps pair versions with values. */
  version = -1;
  readonly #values = new Map<number, string>();
  readonly #versions = new Map<string, number>();

  require(isSo: boolean, otherwise: string): void {
    if (!isSo) this.violations.push(otherwise);
  }

  saw(version: number, value: string): void {
    this.require((this.#values.get(version) ?? value) === value, `version ${version} has two values`);
    this.require((this.#versions.get(value) ?? version) === version, `${value} was written twice`);
    this.#values.set(version, value);
    this.#versions.set(value, version);
  }
}

export class ZooActor {
  readonly name: string;
  server = "";
  isOver = false;
  readonly #world: World;
  readonly #findings: Findings;
  readonly #random: SeededRandom;
  #session: ZooSession | undefined;
  #lastZxid = 0;
  #count = 0;

  constructor(world: World, name: string, findings: Findings) {
    this.name = name;
    this.#world = world;
    this.#findings = findings;
    this.#random = world.random(name);
  }

  async work(): Promise<void> {
    while (!this.isOver) {
      const client = await this.#connect();
      if (client === null) await this.#pause(50);
      else
        await this.#use(client).catch(({ message }: Error) =>
          this.#findings.require(message === "connection lost", message),
        );
    }
  }

  async #connect(): Promise<ZooClient | null> {
    const net = this.#world.network.host(this.name);
    const server = (this.server = SERVERS[this.#random.below(SERVERS.length)]!);
    const dialer: Dialer = { connect: (_, port, events) => net.connect(server, port, events) };
    const options = {
      dialer,
      timeoutMs: TIMEOUT_MS,
      lastZxid: this.#lastZxid,
      ...(this.#session && { session: this.#session }),
    };
    const client = await Promise.race([
      ZooClient.connect(CLIENT_PORT, options).catch(() => null),
      this.#pause(TIMEOUT_MS / 3),
    ]);
    if (client == null) return null;
    const hasExpired = client.session.timeoutMs === 0;
    this.#session = hasExpired ? undefined : client.session;
    if (hasExpired) this.#findings.expiries++;
    return hasExpired ? null : client;
  }

  /** Pings every third of the session timeout, and disconnects from a server that is silent for two thirds. */
  async #use(client: ZooClient): Promise<void> {
    const { time } = this.#world;
    const leave = () => {
      this.#release();
      client.drop();
    };
    let cancelWait = time.after((TIMEOUT_MS * 2) / 3, leave);
    let cancelPing = () => {};
    const pingLater = () =>
      (cancelPing = time.after(TIMEOUT_MS / 3, () => (client.call(Op.PING).catch(() => {}), pingLater())));
    pingLater();
    client.onFrame = () => {
      cancelWait();
      cancelWait = time.after((TIMEOUT_MS * 2) / 3, leave);
    };
    try {
      await this.#checked(client.create("/register"));
      const owned = (await this.#checked(client.call(Op.GET_EPHEMERALS, (out) => out.string("/")))).body.strings();
      if (owned.length > 0) await this.#unlock(client);
      while (!this.isOver) {
        const step = this.#random.below(4);
        await (step === 0
          ? this.#write(client)
          : step === 1
            ? this.#read(client)
            : step === 2
              ? this.#watch(client)
              : this.#lock(client));
        await this.#pause(this.#random.below(150));
      }
    } finally {
      cancelWait();
      cancelPing();
      leave();
    }
  }

  async #write(client: ZooClient): Promise<void> {
    const findings = this.#findings;
    const floor = findings.version;
    const values = Array.from({ length: 1 + this.#random.below(3) }, () => `${this.name} ${this.#count++}`);
    const replies = await Promise.all(values.map((value) => this.#checked(client.set("/register", value))));
    const versions = replies.map(versionOf);
    findings.require(
      versions.every((version, at) => version > (versions[at - 1] ?? floor)),
      "a write is ordered before an earlier one",
    );
    versions.forEach((version, at) => findings.saw(version, values[at]!));
    findings.version = Math.max(findings.version, ...versions);
    findings.writes++;
  }

  async #read(client: ZooClient): Promise<void> {
    const floor = this.#findings.version;
    const [, { version }] = await Promise.all([this.#checked(client.sync()), this.#get(client, false)]);
    this.#findings.require(version >= floor, "a read behind a sync is stale");
    this.#findings.version = Math.max(this.#findings.version, version);
  }

  async #watch(client: ZooClient): Promise<void> {
    const first = await this.#get(client, true);
    await this.#pause(this.#random.below(300));
    const second = await this.#get(client, false);
    this.#findings.require(
      second.version > first.version === second.eventCount > first.eventCount,
      "an event is not before its change",
    );
  }

  async #get(client: ZooClient, watches: boolean) {
    const reply = await this.#checked(client.read(Op.GET_DATA, "/register", watches));
    const value = reply.body.string();
    const version = versionOf(reply);
    this.#findings.saw(version, value);
    return { version, eventCount: reply.eventCount };
  }

  /** As with Curator, a client trusts its lock for as long as it is connected. */
  async #lock(client: ZooClient): Promise<void> {
    const findings = this.#findings;
    if ((await this.#checked(client.create("/lock", this.name, EPHEMERAL))).error !== ZkError.OK) return;
    findings.require(
      findings.holder === null,
      `${this.name} and ${findings.holder} hold the lock at ${this.#world.time.nowMs}`,
    );
    findings.holder = this.name;
    findings.locks++;
    await Promise.race([this.#pause(this.#random.below(15_000)), client.closed]);
    this.#release();
    await this.#unlock(client);
  }

  #release(): void {
    if (this.#findings.holder === this.name) this.#findings.holder = null;
  }

  async #unlock(client: ZooClient): Promise<void> {
    const { error } = await this.#checked(client.call(Op.DELETE, (out) => out.string("/lock").int(-1)));
    this.#findings.require(error === ZkError.OK, "a session has lost its ephemeral znode");
  }

  async #checked(call: Promise<Reply>): Promise<Reply> {
    const reply = await call;
    this.#findings.require(reply.zxid >= this.#lastZxid, "a session's zxid falls");
    this.#lastZxid = reply.zxid;
    return reply;
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.time.after(ms, resolve));
  }
}

function versionOf({ body }: Reply): number {
  body.at += VERSION_AT;
  return body.int();
}
