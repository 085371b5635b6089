/**
 * Classic groups on a stage: time that a test moves, a log that a test holds up or lets fail, and members that
 * say what they want in one line.
 */
import type { StateRecord } from "../../../../engine/server/coordinators/runtime/state_machine.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import type { BrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../engine/core/model/errors.ts";
import { ClassicGroups } from "../../../../engine/server/coordinators/group/classic/classic_groups.ts";
import type { JoinAnswer, JoinRequest, LeaveAnswer, SyncAnswer } from "../../../../engine/server/coordinators/group/classic/event.ts";
import type { ClassicState } from "../../../../engine/server/coordinators/group/classic/state.ts";
import type { Group, GroupContext } from "../../../../engine/server/coordinators/group/group.ts";
import { parseGroupRecord } from "../../../../engine/server/coordinators/group/group_records.ts";
import { encode } from "../../../../engine/core/wire/codec.ts";
import { consumerProtocolSubscription } from "../../../../engine/core/wire/records/consumer_protocol.ts";
import { ManualClock } from "../../manual_clock.ts";
import { CountingRandom } from "../../store_harness.ts";

export const GROUP = "orders";
export const SESSION_MS = 10_000;
export const REBALANCE_MS = 60_000;
export const DELAY_MS = 3_000;

/** An answer that may not be there yet. */
export class Pending<T> {
  answer: T | null = null;
  error: unknown = null;
  answers = 0;

  constructor(promise: Promise<T>) {
    promise.then(
      (answer) => {
        this.answer = answer;
        this.answers++;
      },
      (error: unknown) => {
        this.error = error;
        this.answers++;
      },
    );
  }

  get isThere(): boolean {
    return this.answers > 0;
  }

  /** What came, or a failure of the test. */
  get value(): T {
    if (this.answer === null) throw new Error(`no answer: ${String(this.error ?? "still waiting")}`);
    return this.answer;
  }
}

interface HeldWrite {
  readonly records: readonly StateRecord[];
  done(): void;
  failed(error: unknown): void;
}

export class Stage {
  readonly clock: ManualClock;
  readonly groups = new Map<string, Group>();
  /** Durable records, in order. */
  readonly log: StateRecord[];
  readonly classic: ClassicGroups;
  /** Set: writes wait until `release`. */
  holdsWrites = false;
  /** Set: writes are refused with this code, and nothing is unloaded. */
  refusal: ErrorCode | null = null;
  config: BrokerConfig;
  readonly #held: HeldWrite[] = [];

  constructor(settings: Record<string, string> = {}, log: StateRecord[] = [], clock = new ManualClock()) {
    this.clock = clock;
    this.log = log;
    this.config = configOf(settings);
    const context: GroupContext = {
      clock,
      random: new CountingRandom(1 + log.length * 1000),
      logger: SILENT_LOGGER,
      groups: this.groups,
      config: () => this.config,
      image: () => { throw new Error("no metadata here"); },
      changed: () => {},
      write: (records) => this.#write(records),
      onImage: () => () => {},
    };
    this.classic = new ClassicGroups(context);
    for (const record of log) this.#replay(record);
    this.classic.loaded();
  }

  /** What is there after a kill: the durable records alone. */
  restarted(settings: Record<string, string> = {}): Stage {
    return new Stage(settings, [...this.log], this.clock);
  }

  get state(): ClassicState {
    return this.classic.find(GROUP)!.state;
  }

  async advance(ms: number): Promise<void> {
    this.clock.advance(ms);
    await settle();
  }

  /** Lets the held writes become durable, or fail. */
  async release(error: KafkaError | null = null): Promise<void> {
    this.holdsWrites = false;
    for (const held of this.#held.splice(0)) {
      if (error === null) held.done();
      else held.failed(error);
    }
    await settle();
  }

  get heldWrites(): number {
    return this.#held.length;
  }

  async join(request: Partial<JoinRequest> = {}): Promise<Pending<JoinAnswer>> {
    const pending = new Pending(this.classic.join(joinRequest(request)));
    await settle();
    return pending;
  }

  /** Joins in two steps, as members do since version 4; returns the id. */
  async joinTwice(request: Partial<JoinRequest> = {}): Promise<{ id: string; join: Pending<JoinAnswer> }> {
    const first = (await this.join(request)).value;
    if (first.errorCode !== ErrorCode.MEMBER_ID_REQUIRED) throw new Error(`answered ${first.errorCode}`);
    const id = first.memberId;
    return { id, join: await this.join({ ...request, memberId: id }) };
  }

  async sync(
    memberId: string,
    generationId: number,
    assignments: Record<string, string> = {},
    more: { groupInstanceId?: string; protocolType?: string; protocolName?: string } = {},
  ): Promise<Pending<SyncAnswer>> {
    const pending = new Pending(this.classic.sync({
      groupId: GROUP,
      memberId,
      generationId,
      groupInstanceId: more.groupInstanceId ?? null,
      protocolType: more.protocolType ?? null,
      protocolName: more.protocolName ?? null,
      assignments: Object.entries(assignments).map(([id, text]) => ({ memberId: id, assignment: bytesOf(text) })),
    }));
    await settle();
    return pending;
  }

  async heartbeat(memberId: string, generationId: number, groupInstanceId?: string): Promise<ErrorCode> {
    return this.classic.heartbeat({
      groupId: GROUP,
      memberId,
      generationId,
      groupInstanceId: groupInstanceId ?? null,
    });
  }

  async leave(...members: (string | { memberId?: string; groupInstanceId?: string })[]): Promise<LeaveAnswer> {
    return this.classic.leave({
      groupId: GROUP,
      members: members.map((member) => {
        const named = typeof member === "string" ? { memberId: member } : member;
        return { memberId: "", groupInstanceId: null, reason: null, ...named };
      }),
    });
  }

  /**
   * A stable group of so many members, the first of which leads; they are assigned "a0", "a1" ...
   * `requests[i]` is what the i-th joins with.
   */
  async stable(count: number, requests: readonly Partial<JoinRequest>[] = []): Promise<string[]> {
    const ids: string[] = [];
    const joins: Pending<JoinAnswer>[] = [];
    for (let index = 0; index < count; index++) {
      const request = { clientId: `c${index}`, ...requests[index] };
      if (request.groupInstanceId !== undefined || (request.apiVersion ?? 9) < 4) {
        joins.push(await this.join(request));
      } else joins.push((await this.joinTwice(request)).join);
    }
    while (!joins.every((join) => join.isThere)) await this.advance(DELAY_MS);
    for (const join of joins) ids.push(join.value.memberId);
    const { generationId } = joins[0]!.value;
    const leader = joins[0]!.value.leader;
    const assignments = Object.fromEntries(ids.map((id, index) => [id, `a${index}`]));
    for (const id of [...ids.filter((one) => one !== leader), leader]) {
      await this.sync(id, generationId, id === leader ? assignments : {});
    }
    if (this.state.phase !== "Stable") throw new Error(`not stable but ${this.state.phase}`);
    return ids;
  }

  #replay(record: StateRecord): void {
    const parsed = parseGroupRecord(record);
    if (parsed?.kind === "classicGroup") this.classic.replay(parsed.key, parsed.value);
  }

  #write(records: readonly StateRecord[]): Promise<void> {
    if (this.refusal !== null) return Promise.reject(new KafkaError(this.refusal, "refused"));
    for (const record of records) this.#replay(record);
    if (!this.holdsWrites) {
      this.log.push(...records);
      return Promise.resolve();
    }
    return new Promise((resolve, reject) => {
      const done = (): void => {
        this.log.push(...records);
        resolve();
      };
      this.#held.push({ records, done, failed: reject });
    });
  }
}

export function configOf(settings: Record<string, string>): BrokerConfig {
  const { config, problems } = parseBrokerConfig(new Map(Object.entries(settings)));
  if (config === null) throw new Error(problems.join("; "));
  return config;
}

export function joinRequest(request: Partial<JoinRequest>): JoinRequest {
  return {
    groupId: GROUP,
    memberId: "",
    groupInstanceId: null,
    clientId: "c",
    clientHost: "/127.0.0.1",
    sessionTimeoutMs: SESSION_MS,
    rebalanceTimeoutMs: REBALANCE_MS,
    protocolType: "consumer",
    protocols: [protocol("range")],
    reason: null,
    apiVersion: 9,
    ...request,
  };
}

export function protocol(name: string, topics: readonly string[] = ["t"]): JoinRequest["protocols"][number] {
  const body = encode(consumerProtocolSubscription, 0, { topics: [...topics] });
  const metadata = new Uint8Array(2 + body.length);
  metadata.set(body, 2);
  return { name, metadata };
}

export function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export function textOf(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}

/** Everything that does not wait for time, a write or a request has happened. */
export async function settle(): Promise<void> {
  for (let round = 0; round < 12; round++) await Promise.resolve();
}
