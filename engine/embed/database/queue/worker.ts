import { ErrorCode } from "../../../core/model/error_code.ts";
import { ConnectionLost } from "../../../cluster/client/connection_lost.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { UnknownOutcomeError } from "../../../core/model/unknown_outcome.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import { ignore, nextBackoffMs, within } from "../../../io/async/wait.ts";
import { keepProcessAlive } from "../../../io/keep_alive.ts";
import { JOIN_EPOCH, LEAVE_EPOCH } from "../../../server/coordinators/group/consumer/member.ts";
import { FinalError } from "../../../tools/client/operations.ts";
import type { PartitionRoute } from "../../../tools/client/routes.ts";
import { warnProgram } from "../../warnings.ts";
import type { QueueWorker } from "../api.ts";
import { JobPool } from "./job_pool.ts";
import type { Handler } from "./job_pool.ts";
import { JobRun, leaseLost } from "./job_run.ts";
import { Outcomes } from "./outcomes.ts";
import type { QueueCodec } from "./queue_topics.ts";
import { RUNNING_WORKERS } from "./running_workers.ts";
import type { ShareLink } from "./share_link.ts";
import { ShareSession } from "./share_session.ts";
import type { Delivery } from "./share_session.ts";
import { Trouble } from "./trouble.ts";
import type { WorkRules } from "./work_options.ts";

const PAUSE_MS_MIN = 5;
const PAUSE_MS_MAX = 1_000;
const REFUSALS: readonly number[] = [
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.GROUP_AUTHORIZATION_FAILED,
  ErrorCode.SASL_AUTHENTICATION_FAILED,
  ErrorCode.UNSUPPORTED_VERSION,
];

/**
 * Implements `QueueWorker` of api.ts. It fetches from every partition, whatever the coordinator assigns, so no job
 * waits for a busy or a dead member. Its membership has the group's state initialized, and shows it to operators.
 */
export class WorkerHandle implements QueueWorker {
  readonly closed: Promise<void>;
  readonly #queue: QueueCodec;
  readonly #shares: ShareLink;
  readonly #rules: WorkRules;
  readonly #pool: JobPool;
  readonly #trouble: Trouble;
  readonly #outcomeTrouble: Trouble;
  readonly #memberId: string;
  /** Of the connection's clock, which a test does not move. */
  readonly #lifetime: Lifetime;
  readonly #sessions = new Map<PartitionRoute, ShareSession>();
  readonly #end = Promise.withResolvers<void>();
  readonly #stop = new AbortController();
  #closing: Promise<void> | null = null;
  #failure: { readonly error: unknown } | null = null;

  constructor(queue: QueueCodec, shares: ShareLink, handler: Handler, rules: WorkRules) {
    const { machine } = queue.topics.session.backend;
    this.closed = this.#end.promise;
    this.closed.catch(ignore); // the end of one worker must not crash a program that has others
    this.#queue = queue;
    this.#shares = shares;
    this.#rules = rules;
    this.#trouble = new Trouble(queue.topics, "a worker");
    this.#memberId = machine.random.uuid();
    this.#lifetime = new Lifetime(shares.link.machine.clock);
    const onRoom = (): void => this.#sessions.forEach((session) => session.wake());
    this.#outcomeTrouble = new Trouble(queue.topics, "storing the outcome of a job");
    const onTrouble = (error: unknown): void => this.#note(error, this.#outcomeTrouble);
    const onOutcome = (): void => this.#outcomeTrouble.end();
    this.#pool = new JobPool({ clock: shares.link.machine.clock, handler, rules, onRoom, onTrouble, onOutcome });
  }

  /** Rejects, and leaves nothing running, if it may not join the group. */
  async start(): Promise<void> {
    const { signal } = this.#rules;
    const { session } = this.#queue.topics;
    const joined = await this.#shares.heartbeat(this.#memberId, JOIN_EPOCH, signal);
    session.requireOpen();
    RUNNING_WORKERS.add(this);
    signal?.addEventListener("abort", () => this.#closeOnce(), { signal: this.#stop.signal });
    this.#lifetime.onStop(session.beforeClose(this));
    this.#lifetime.onStop(keepProcessAlive());
    this.#lifetime.track(this.#stayMember(joined.memberEpoch, joined.heartbeatIntervalMs));
    if (signal?.aborted === true) await this.#closeOnce();
  }

  close(): Promise<void> {
    return this.#pool.waitFor(this.#closeOnce());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #closeOnce(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    const { clock } = this.#queue.topics.session.backend.machine;
    RUNNING_WORKERS.delete(this);
    await within(clock, this.#rules.closeTimeoutMs, this.#pool.drain());
    const sessions = [...this.#sessions.values()];
    this.#stop.abort();
    const left = this.#shares.heartbeat(this.#memberId, LEAVE_EPOCH).catch(ignore);
    for (const session of sessions) this.#pool.lose(session, leaseLost("the worker is closed"));
    await Promise.all([left, ...sessions.map((session) => session.close())]);
    this.#lifetime.stop();
    await this.#lifetime.idle();
    if (this.#failure === null) this.#end.resolve();
    else this.#end.reject(this.#failure.error);
  }

  async #stayMember(memberEpoch: number, heartbeatIntervalMs: number): Promise<void> {
    const { routes } = this.#shares;
    for (let member = { memberEpoch, heartbeatIntervalMs }; this.#closing === null;) {
      for (const route of routes.partitions) if (!this.#sessions.has(route)) this.#lifetime.track(this.#consume(route));
      await this.#lifetime.sleep(member.heartbeatIntervalMs);
      if (this.#closing !== null) return;
      try {
        await routes.renew();
        const { topics } = this.#queue;
        if (topics.isDeleted) throw new FinalError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "a topic of it was deleted");
        member = await this.#shares.heartbeat(this.#memberId, member.memberEpoch, this.#stop.signal);
      } catch (error) {
        this.#note(error);
      }
    }
  }

  async #consume(route: PartitionRoute): Promise<void> {
    const outcomes = new Outcomes(this.#queue.topics, route.index);
    const pause = (error: unknown): Promise<void> => {
      this.#outcomeTrouble.note(error as Error);
      return this.#lifetime.sleep(PAUSE_MS_MAX);
    };
    const owner = {
      clock: this.#queue.topics.session.backend.machine.clock,
      room: (): number => this.#pool.room,
      onDelivery: (deliveries: readonly Delivery[]): void => {
        this.#trouble.end();
        this.#pool.add(deliveries.map((delivery) => new JobRun(this.#queue, outcomes, delivery, pause)));
      },
    };
    for (let pauseMs = 0; this.#closing === null;) {
      const session = new ShareSession(this.#shares, route, owner, this.#sessions.get(route) ?? null);
      this.#sessions.set(route, session);
      try {
        await session.ended;
      } catch (error) {
        this.#pool.lose(session, leaseLost((error as Error).message, error));
        if (session.hasWorked) this.#trouble.end();
        this.#note(error);
        pauseMs = nextBackoffMs(session.hasWorked ? 0 : pauseMs, PAUSE_MS_MIN, PAUSE_MS_MAX);
        await this.#lifetime.sleep(pauseMs);
      }
    }
  }

  /** A worker outlasts any outage, and ends only where waiting cannot help. */
  #note(error: unknown, trouble = this.#trouble): void {
    if (this.#closing !== null) return;
    const isExpected = [ConnectionLost, KafkaError, UnknownOutcomeError].some((kind) => error instanceof kind);
    const isRefused = error instanceof FinalError || REFUSALS.includes((error as KafkaError).errorCode);
    if (isExpected && !isRefused) return trouble.note(error as Error);
    const { name, session } = this.#queue.topics;
    warnProgram(session.backend.machine.logger, `a worker of queue ${name} has ended: ${(error as Error).message}`);
    this.#failure = { error };
    void this.#closeOnce();
  }
}
