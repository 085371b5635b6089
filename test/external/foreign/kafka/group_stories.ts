/**
 * Stories of classic groups, told to a broker request by request: what it answers is written down with member
 * ids replaced by names, so that two brokers can be compared line by line.
 */
import { Client } from "../../../../engine/cluster/client/client.ts";
import { SERVED_APIS } from "../../../../engine/server/kafka/apis.ts";
import type { Fields, Message } from "../../../../engine/core/wire/schema.ts";

export type Json = Record<string, unknown>;

const MEMBER_ID = /^(.+)-[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;
const PATIENCE_MS = 180_000;
/** So long that nobody is expelled because the machine was busy. */
const SESSION_MS = 60_000;
/** Of a member that falls silent: long enough for a busy machine to say all that comes before. */
const SHORT_SESSION_MS = 5_000;
/** For an id that is given out and not used: nothing has to be said in time. */
const PENDING_MS = 1_000;

/** One broker that is told a story. */
export class Teller {
  /** Everything that was asked, and what was answered. */
  readonly lines: string[] = [];
  readonly #port: number;
  readonly #clients = new Map<string, Client>();
  readonly #names = new Map<string, string>();

  constructor(port: number) {
    this.#port = port;
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
  }

  /** Asks over the connection of that name, which is also its client id, and writes the answer down. */
  async ask(who: string, apiName: string, version: number, request: Json): Promise<Json> {
    const answer = await this.start(who, apiName, version, request);
    this.tell(`${who} ${apiName} ${version}`, answer);
    return answer;
  }

  /** Asks, and leaves the answer to be told later. */
  async start(who: string, apiName: string, version: number, request: Json): Promise<Json> {
    const { api } = SERVED_APIS.find((served) => served.api.name === apiName)!;
    const call = { request: api.request as Message<Fields>, response: api.response as Message<Fields> };
    const client = await this.#client(who);
    return (await client.call(call, request as never, version)) as Json;
  }

  /** Asks again and again, and writes nothing down. */
  async until(
    who: string,
    apiName: string,
    version: number,
    request: Json,
    isSo: (answer: Json) => boolean,
  ): Promise<Json> {
    const deadline = performance.now() + PATIENCE_MS;
    for (;;) {
      const answer = await this.start(who, apiName, version, request);
      if (isSo(answer)) return answer;
      if (performance.now() > deadline) throw new Error(`still ${this.#shown(answer)}`);
      await Bun.sleep(10);
    }
  }

  tell(what: string, answer: unknown): void {
    this.lines.push(`${what} -> ${this.#shown(answer)}`);
  }

  async #client(who: string): Promise<Client> {
    const known = this.#clients.get(who);
    if (known !== undefined) return known;
    const client = await Client.connect({ host: "127.0.0.1", port: this.#port, clientId: who });
    this.#clients.set(who, client);
    return client;
  }

  #shown(answer: unknown): string {
    return JSON.stringify(this.#plain(answer));
  }

  #plain(value: unknown): unknown {
    if (value instanceof Uint8Array) return value.toHex();
    if (typeof value === "string") return this.#named(value);
    if (Array.isArray(value)) {
      const items = value.map((item) => this.#plain(item));
      // Members, topics and groups come in any order.
      return items.sort((one, other) => JSON.stringify(one) < JSON.stringify(other) ? -1 : 1);
    }
    if (typeof value !== "object" || value === null) return value;
    const fields = Object.entries(value).filter(([name]) => name !== "throttleTimeMs");
    return Object.fromEntries(fields.map(([name, inner]) => {
      if (name === "errorMessage") return [name, inner === null || inner === "" ? inner : "text"];
      return [name, this.#plain(inner)];
    }));
  }

  /** `anna-<uuid>` as `anna#1`: the first id of that name that was told. */
  #named(text: string): string {
    const front = MEMBER_ID.exec(text)?.[1];
    if (front === undefined) return text;
    const known = this.#names.get(text);
    if (known !== undefined) return known;
    const name = `${front}#${[...this.#names.values()].filter((one) => one.startsWith(`${front}#`)).length + 1}`;
    this.#names.set(text, name);
    return name;
  }
}

const RANGE = { name: "range", metadata: subscription(["t"]) };
const STICKY = { name: "sticky", metadata: subscription(["t"]) };

function subscription(topics: readonly string[]): Uint8Array {
  const bytes: number[] = [0, 0, 0, 0, 0, topics.length];
  for (const topic of topics) bytes.push(0, topic.length, ...new TextEncoder().encode(topic));
  return new Uint8Array([...bytes, 0xff, 0xff, 0xff, 0xff]);
}

export function joinOf(groupId: string, version: number, fields: Json = {}): Json {
  return {
    groupId,
    sessionTimeoutMs: SESSION_MS,
    ...(version === 0 ? {} : { rebalanceTimeoutMs: SESSION_MS }),
    memberId: "",
    protocolType: "consumer",
    protocols: [RANGE],
    ...fields,
  };
}

export function syncOf(groupId: string, version: number, joined: Json, assignments: Json[] = [], fields: Json = {}): Json {
  return {
    groupId,
    generationId: joined["generationId"],
    memberId: joined["memberId"],
    ...(version < 5 ? {} : { protocolType: "consumer", protocolName: "range" }),
    assignments,
    ...fields,
  };
}

/** The first letter of the name, for every member. */
function shares(...ids: unknown[]): Json[] {
  return ids.map((memberId) => ({ memberId, assignment: new TextEncoder().encode(String(memberId)[0]!) }));
}

export const beatOf = (groupId: string, joined: Json, fields: Json = {}): Json => ({
  groupId,
  generationId: joined["generationId"],
  memberId: joined["memberId"],
  ...fields,
});

export async function joinTwice(teller: Teller, who: string, groupId: string, version = 9, fields: Json = {}): Promise<Json> {
  const asked = await teller.ask(who, "JoinGroup", version, joinOf(groupId, version, fields));
  const memberId = asked["memberId"];
  return teller.ask(who, "JoinGroup", version, joinOf(groupId, version, { ...fields, memberId }));
}

async function describe(teller: Teller, groupId: string): Promise<Json> {
  return teller.ask("admin", "DescribeGroups", 5, { groups: [groupId] });
}

const isPhase = (phase: string, count?: number) => (answer: Json): boolean => {
  const group = (answer["groups"] as Json[])[0]!;
  return group["groupState"] === phase && (count === undefined || (group["members"] as Json[]).length === count);
};

const reach = (teller: Teller, groupId: string, phase: string, count?: number): Promise<Json> =>
  teller.until("admin", "DescribeGroups", 5, { groups: [groupId] }, isPhase(phase, count));

export async function commitAll(teller: Teller, groupId: string, claims: readonly Json[]): Promise<void> {
  for (const claim of claims) {
    await teller.ask("admin", "OffsetCommit", 9, {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: "",
      topics: [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: null }] }],
      ...claim,
    });
  }
}

/** Anna leads, bert follows, both with their assignment. */
export async function pair(teller: Teller, groupId: string, bertJoins: Json = {}): Promise<{ anna: Json; bert: Json }> {
  const first = await joinTwice(teller, "anna", groupId);
  await teller.ask("anna", "SyncGroup", 5, syncOf(groupId, 5, first, shares(first["memberId"])));
  const isStatic = bertJoins["groupInstanceId"] !== undefined;
  const asked = isStatic ? null : await teller.ask("bert", "JoinGroup", 9, joinOf(groupId, 9, bertJoins));
  const fields = isStatic ? bertJoins : { ...bertJoins, memberId: asked!["memberId"] };
  const parked = teller.start("bert", "JoinGroup", 9, joinOf(groupId, 9, fields));
  await reach(teller, groupId, "PreparingRebalance", 2);
  await teller.ask("anna", "Heartbeat", 4, beatOf(groupId, first));
  const anna = await teller.ask("anna", "JoinGroup", 9, joinOf(groupId, 9, { memberId: first["memberId"] }));
  const bert = await parked;
  teller.tell("bert has joined", bert);
  const waiting = teller.start("bert", "SyncGroup", 5, syncOf(groupId, 5, bert, [], {
    groupInstanceId: (bertJoins["groupInstanceId"] as string | undefined) ?? null,
  }));
  await describe(teller, groupId);
  const all = shares(anna["memberId"], bert["memberId"]);
  await teller.ask("anna", "SyncGroup", 5, syncOf(groupId, 5, anna, all));
  teller.tell("bert has synced", await waiting);
  return { anna, bert };
}

export const STORIES: Record<string, (teller: Teller) => Promise<void>> = {
  "whole lives in every version": async (teller) => {
    for (let version = 0; version <= 9; version++) {
      const groupId = `life-${version}`;
      const joined = version < 4
        ? await teller.ask("anna", "JoinGroup", version, joinOf(groupId, version))
        : await joinTwice(teller, "anna", groupId, version);
      const syncVersion = Math.min(version, 5);
      const assignments = shares(joined["memberId"]);
      await describe(teller, groupId);
      await teller.ask("anna", "SyncGroup", syncVersion, syncOf(groupId, syncVersion, joined, assignments));
      await describe(teller, groupId);
      await teller.ask("anna", "Heartbeat", Math.min(version, 4), beatOf(groupId, joined));
      const memberId = joined["memberId"];
      const who = version < 3 ? { memberId } : { members: [{ memberId }] };
      await teller.ask("anna", "LeaveGroup", syncVersion, { groupId, ...who });
      await describe(teller, groupId);
    }
  },

  "what is refused": async (teller) => {
    const nobody = { generationId: 1, memberId: "nobody" };
    for (const version of [0, 1, 4, 5, 6, 7, 8, 9]) {
      const join = (groupId: string, fields: Json) =>
        teller.ask("anna", "JoinGroup", version, joinOf(groupId, version, fields));
      await join("", {});
      await join("r", { sessionTimeoutMs: 1 });
      await join("r", { sessionTimeoutMs: 2_000_000_000 });
      await join("r", { memberId: "nobody" });
      await join("r", { protocols: [] });
      await join("r", { protocolType: "" });
      await join("", { memberId: "nobody" });
    }
    await describe(teller, "r");
    for (const version of [0, 3, 4, 5]) {
      await teller.ask("anna", "SyncGroup", version, syncOf("nowhere", version, nobody));
      await teller.ask("anna", "SyncGroup", version, syncOf("", version, nobody));
      await teller.ask("anna", "SyncGroup", version, syncOf("r", version, nobody));
      const who = version < 3 ? { memberId: "nobody" } : { members: [{ memberId: "nobody" }, { memberId: "", groupInstanceId: "i" }] };
      await teller.ask("anna", "LeaveGroup", version, { groupId: "nowhere", ...who });
      await teller.ask("anna", "LeaveGroup", version, { groupId: "", ...who });
      await teller.ask("anna", "LeaveGroup", version, { groupId: "r", ...who });
    }
    await teller.ask("anna", "LeaveGroup", 5, { groupId: "r", members: [] });
    await teller.ask("anna", "SyncGroup", 5, syncOf("r", 5, nobody, [], { protocolType: null }));
    await teller.ask("anna", "SyncGroup", 5, syncOf("r", 5, nobody, [], { protocolName: null }));
    for (const version of [0, 3, 4]) {
      await teller.ask("anna", "Heartbeat", version, beatOf("nowhere", nobody));
      await teller.ask("anna", "Heartbeat", version, beatOf("", nobody));
      await teller.ask("anna", "Heartbeat", version, beatOf("r", nobody));
    }
  },

  "two members, one leaves": async (teller) => {
    const { anna, bert } = await pair(teller, "two");
    await describe(teller, "two");
    await teller.ask("bert", "Heartbeat", 4, beatOf("two", bert, { generationId: 1 }));
    await teller.ask("bert", "Heartbeat", 4, beatOf("two", bert, { groupInstanceId: "none" }));
    await teller.ask("bert", "SyncGroup", 5, syncOf("two", 5, bert));
    await teller.ask("bert", "SyncGroup", 5, syncOf("two", 5, bert, [], { protocolName: "other" }));
    await teller.ask("bert", "SyncGroup", 5, syncOf("two", 5, bert, [], { protocolType: "other" }));
    await teller.ask("bert", "JoinGroup", 9, joinOf("two", 9, { memberId: bert["memberId"] }));
    await teller.ask("carl", "JoinGroup", 9, joinOf("two", 9, { protocols: [STICKY] }));
    await teller.ask("carl", "JoinGroup", 9, joinOf("two", 9, { protocolType: "connect" }));
    await teller.ask("bert", "LeaveGroup", 5, {
      groupId: "two",
      members: [{ memberId: "nobody" }, { memberId: bert["memberId"], reason: "enough" }],
    });
    await teller.ask("bert", "Heartbeat", 4, beatOf("two", bert));
    await teller.ask("anna", "Heartbeat", 4, beatOf("two", anna));
    await teller.ask("anna", "SyncGroup", 5, syncOf("two", 5, anna));
    await teller.ask("anna", "JoinGroup", 9, joinOf("two", 9, { memberId: anna["memberId"] }));
    await describe(teller, "two");
  },

  "static members": async (teller) => {
    const instance = { groupInstanceId: "b1" };
    const { anna, bert } = await pair(teller, "static", instance);
    await describe(teller, "static");
    for (const version of [5, 7, 9]) {
      const back = await teller.ask("bert", "JoinGroup", version, joinOf("static", version, instance));
      await teller.ask("bert", "SyncGroup", 3, syncOf("static", 3, back, [], instance));
    }
    await teller.ask("bert", "Heartbeat", 4, beatOf("static", bert, instance));
    await teller.ask("bert", "Heartbeat", 4, beatOf("static", bert));
    await teller.ask("bert", "SyncGroup", 5, syncOf("static", 5, bert, [], instance));
    await teller.ask("bert", "JoinGroup", 9, joinOf("static", 9, { ...instance, memberId: bert["memberId"] }));
    await teller.ask("bert", "JoinGroup", 9, joinOf("static", 9, { groupInstanceId: "x", memberId: bert["memberId"] }));
    await teller.ask("bert", "LeaveGroup", 5, { groupId: "static", members: [{ memberId: bert["memberId"], ...instance }] });
    await commitAll(teller, "static", [
      { generationIdOrMemberEpoch: 2, memberId: bert["memberId"], groupInstanceId: "b1" },
      { generationIdOrMemberEpoch: 2, memberId: anna["memberId"], groupInstanceId: "x" },
      { generationIdOrMemberEpoch: 2, memberId: anna["memberId"] },
    ]);
    await describe(teller, "static");
    await teller.ask("admin", "LeaveGroup", 5, {
      groupId: "static",
      members: [{ memberId: "", groupInstanceId: "b1" }, { memberId: "", groupInstanceId: "b2" }],
    });
    await reach(teller, "static", "PreparingRebalance", 1);
    await teller.ask("anna", "JoinGroup", 9, joinOf("static", 9, { memberId: anna["memberId"] }));
  },

  "a static leader that comes back": async (teller) => {
    const instance = { groupInstanceId: "a1" };
    const first = await teller.ask("anna", "JoinGroup", 9, joinOf("leader", 9, instance));
    await teller.ask("anna", "SyncGroup", 5, syncOf("leader", 5, first, shares(first["memberId"]), instance));
    for (const version of [5, 8, 9]) {
      const back = await teller.ask("anna", "JoinGroup", version, joinOf("leader", version, instance));
      await teller.ask("anna", "SyncGroup", 3, syncOf("leader", 3, back, [], instance));
      await describe(teller, "leader");
    }
    const both = { ...instance, protocols: [STICKY, RANGE] };
    // Another preference, and so another protocol: a rebalance.
    const turned = await teller.ask("anna", "JoinGroup", 9, joinOf("leader", 9, both));
    await describe(teller, "leader");
    await teller.ask("anna", "JoinGroup", 9, joinOf("leader", 9, { ...both, memberId: turned["memberId"] }));
  },

  "what may be committed": async (teller) => {
    const none = { generationIdOrMemberEpoch: -1, memberId: "" };
    await commitAll(teller, "commits", [none, { generationIdOrMemberEpoch: 1, memberId: "nobody" }]);
    await describe(teller, "commits");
    const asked = await teller.ask("anna", "JoinGroup", 9, joinOf("commits", 9));
    const { memberId } = asked;
    const joined = await teller.ask("anna", "JoinGroup", 9, joinOf("commits", 9, { memberId }));
    const claims = [
      none,
      { generationIdOrMemberEpoch: joined["generationId"], memberId },
      { generationIdOrMemberEpoch: 0, memberId },
      { generationIdOrMemberEpoch: 7, memberId },
      { generationIdOrMemberEpoch: -1, memberId },
      { generationIdOrMemberEpoch: 1, memberId: "" },
      { generationIdOrMemberEpoch: 1, memberId: "nobody" },
      { generationIdOrMemberEpoch: -1, memberId: "", groupInstanceId: "x" },
    ];
    await commitAll(teller, "commits", claims);
    await teller.ask("anna", "SyncGroup", 5, syncOf("commits", 5, joined, shares(memberId)));
    await commitAll(teller, "commits", claims);
    await teller.ask("admin", "DeleteGroups", 2, { groupsNames: ["commits", "nowhere"] });
    await teller.ask("admin", "OffsetDelete", 0, {
      groupId: "commits",
      topics: [{ name: "t", partitions: [{ partitionIndex: 0 }] }],
    });
    await teller.ask("anna", "LeaveGroup", 5, { groupId: "commits", members: [{ memberId }] });
    await commitAll(teller, "commits", claims);
    await teller.ask("admin", "DeleteGroups", 2, { groupsNames: ["commits"] });
    await describe(teller, "commits");
    await commitAll(teller, "commits", claims.slice(1));
    await teller.ask("anna", "JoinGroup", 9, joinOf("commits", 9, { memberId }));
  },

  "a full group": async (teller) => {
    await pair(teller, "full");
    for (const version of [3, 4, 9]) await teller.ask("carl", "JoinGroup", version, joinOf("full", version));
    await teller.ask("carl", "JoinGroup", 9, joinOf("full", 9, { groupInstanceId: "c1" }));
    await teller.ask("carl", "JoinGroup", 9, joinOf("full", 9, { memberId: "carl" }));
    await describe(teller, "full");
  },

  "a silent member": async (teller) => {
    const fields = { sessionTimeoutMs: SHORT_SESSION_MS };
    const joined = await joinTwice(teller, "anna", "silent", 9, fields);
    await teller.ask("anna", "SyncGroup", 5, syncOf("silent", 5, joined, shares(joined["memberId"])));
    await reach(teller, "silent", "Empty");
    await describe(teller, "silent");
    await teller.ask("anna", "Heartbeat", 4, beatOf("silent", joined));
    // An id that was given out and is not used in time.
    const asked = await teller.ask("bert", "JoinGroup", 9, joinOf("silent", 9, { sessionTimeoutMs: PENDING_MS }));
    await Bun.sleep(4 * PENDING_MS); // nothing tells when it is forgotten
    await teller.ask("bert", "JoinGroup", 9, joinOf("silent", 9, { memberId: asked["memberId"] }));
    // Leaving without coming.
    const again = await teller.ask("bert", "JoinGroup", 9, joinOf("silent", 9));
    const leaver = { memberId: again["memberId"] };
    await teller.ask("bert", "LeaveGroup", 5, { groupId: "silent", members: [leaver, leaver] });
    const pending = await teller.ask("bert", "JoinGroup", 9, joinOf("silent", 9));
    await teller.ask("bert", "JoinGroup", 9, joinOf("silent", 9, {
      memberId: pending["memberId"],
      groupInstanceId: "not dynamic",
    }));
  },

  "members that change their minds": async (teller) => {
    const { anna, bert } = await pair(teller, "change");
    const changed = { memberId: bert["memberId"], protocols: [{ name: "range", metadata: subscription(["t", "u"]) }] };
    const parked = teller.start("bert", "JoinGroup", 9, joinOf("change", 9, changed));
    await reach(teller, "change", "PreparingRebalance");
    await describe(teller, "change");
    const third = await teller.ask("anna", "JoinGroup", 9, joinOf("change", 9, { memberId: anna["memberId"] }));
    const again = await parked;
    teller.tell("bert has joined again", again);
    // The answer was lost: told again. Then a change, while the assignment is awaited.
    await teller.ask("anna", "JoinGroup", 9, joinOf("change", 9, { memberId: anna["memberId"] }));
    const waiting = teller.start("bert", "SyncGroup", 5, syncOf("change", 5, again));
    await reach(teller, "change", "CompletingRebalance");
    const both = joinOf("change", 9, { memberId: anna["memberId"], protocols: [STICKY, RANGE] });
    const fourth = teller.start("anna", "JoinGroup", 9, both);
    teller.tell("bert waited", await waiting);
    const last = await teller.ask("bert", "JoinGroup", 9, joinOf("change", 9, changed));
    teller.tell("anna has joined", await fourth);
    await teller.ask("anna", "SyncGroup", 5, syncOf("change", 5, third));
    await teller.ask("bert", "Heartbeat", 4, beatOf("change", last));
    await commitAll(teller, "change", [{ generationIdOrMemberEpoch: 4, memberId: bert["memberId"] }]);
  },

  "protocols that members vote for": async (teller) => {
    const named = (...names: string[]) => ({ protocols: names.map((name) => ({ ...RANGE, name })) });
    const first = await joinTwice(teller, "anna", "vote", 9, named("a", "b", "c"));
    await teller.ask("anna", "SyncGroup", 5, syncOf("vote", 5, first, [], { protocolName: "a" }));
    const asked = await teller.ask("bert", "JoinGroup", 9, joinOf("vote", 9, named("c", "b")));
    const join = joinOf("vote", 9, { ...named("c", "b"), memberId: asked["memberId"] });
    const bert = teller.start("bert", "JoinGroup", 9, join);
    await reach(teller, "vote", "PreparingRebalance", 2);
    const carl = await teller.ask("carl", "JoinGroup", 9, joinOf("vote", 9, named("c", "d", "b")));
    const third = teller.start("carl", "JoinGroup", 9, joinOf("vote", 9, { ...named("c", "d", "b"), memberId: carl["memberId"] }));
    await reach(teller, "vote", "PreparingRebalance", 3);
    await teller.ask("anna", "JoinGroup", 9, joinOf("vote", 9, { ...named("a", "b", "c"), memberId: first["memberId"] }));
    teller.tell("bert", await bert);
    teller.tell("carl", await third);
    await describe(teller, "vote");
  },
};

/** What the admin's lists say at the end: all groups of all stories. */
export async function tellGroups(teller: Teller): Promise<void> {
  for (const states of [[], ["Stable"], ["empty"], ["CompletingRebalance", "Dead"]]) {
    await teller.ask("admin", "ListGroups", 5, { statesFilter: states, typesFilter: [] });
  }
  await teller.ask("admin", "ListGroups", 5, { statesFilter: [], typesFilter: ["classic"] });
}
