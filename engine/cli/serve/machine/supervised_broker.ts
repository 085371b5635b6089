import { Lifetime } from "../../../io/async/lifetime.ts";
import { nextBackoffMs, within } from "../../../io/async/wait.ts";
import { spawnSelf } from "../../../io/bun/programs.ts";
import type { OwnProcess } from "../../../io/bun/programs.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import { SUPERVISED_VARIABLE } from "./messages.ts";
import type { Answers, Assignment, FirstPlace, FromBroker, Question, ServingBroker, ToBroker } from "./messages.ts";

const BACKOFF_MS_MIN = 250;
const BACKOFF_MS_MAX = 30_000;
/** A broker that has served this long is restarted as quickly as at first. */
const STABLE_MS = 60_000;
/** Time for a signal to the whole service to reach the supervisor, too. */
const OWN_SIGNAL_MS = 250;
/** A broker that stops is killed when it has not responded for this long. */
const SILENCE_MS_MAX = 60_000;
const STOP_POLL_MS = 1_000;

export type BrokerState = "waiting" | "starting" | "serving" | "down" | "stopping" | "stopped" | "removed";

export interface SupervisedOptions {
  readonly slot: number;
  /** From its directory. Null if it is new, or the file is damaged. */
  readonly storedNodeId: number | null;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called for each start. */
  readonly assignment: () => Assignment;
  /** A broker that fails before it has ever served stays stopped, unless this is set. */
  readonly retriesFirstStart: boolean;
  readonly placed?: (place: FirstPlace) => void;
}

/**
 * SupervisedBroker: keeps the process of one broker running.
 *
 *   waiting -> starting -> serving -> stopping -> stopped
 *                 ^  |        |   \-> removed     by the cluster; it is not restarted
 *                 |  v        |
 *                 down <------/                   for the back-off
 *
 * Owner: the supervisor. Errors: none; `failure` says why the last process ended.
 */
export class SupervisedBroker {
  readonly slot: number;
  state: BrokerState = "waiting";
  restarts = 0;
  /** From its last ready line. */
  serving: ServingBroker | null = null;
  failure: string | null = null;
  /** Once it is removed: how many partitions its metadata still assigned to it. */
  replicasLeft: number | null = null;
  readonly #options: SupervisedOptions;
  readonly #lifetime: Lifetime;
  readonly #attempted = Promise.withResolvers<boolean>();
  readonly #questions = new Map<Question, PromiseWithResolvers<Answers[Question] | null>>();
  #process: OwnProcess<ToBroker> | null = null;
  #running: Promise<void> = Promise.resolve();
  #servingSinceMs = Infinity;

  constructor(options: SupervisedOptions) {
    this.#options = options;
    this.slot = options.slot;
    this.#lifetime = new Lifetime(options.clock);
  }

  get nodeId(): number | null {
    return this.serving?.nodeId ?? this.#options.storedNodeId;
  }

  get pid(): number | null {
    return this.#process?.pid ?? null;
  }

  /** Resolves when it is stopped or removed. */
  get ended(): Promise<void> {
    return this.#running;
  }

  /** Resolves to whether the first attempt brings it into service. */
  get attempted(): Promise<boolean> {
    return this.#attempted.promise;
  }

  /** Resolves like `attempted`. A removed broker may be started again. */
  start(): Promise<boolean> {
    if (this.#lifetime.isStopped) return Promise.resolve(false);
    this.#running = this.#keepRunning();
    return this.#attempted.promise;
  }

  /** Resolves to null if no process runs, or it ends first. Callers share a pending question, so none pile up. */
  ask<Q extends Question>(question: Q): Promise<Answers[Q] | null> {
    if (this.#process === null) return Promise.resolve(null);
    if (!this.#questions.has(question)) {
      this.#questions.set(question, Promise.withResolvers());
      this.#process.send({ kind: "ask", question });
    }
    return this.#questions.get(question)!.promise as Promise<Answers[Q] | null>;
  }

  /** For a broker whose turn to stop comes later. */
  stopRestarting(): void {
    this.#lifetime.stop();
  }

  /** A controlled shutdown. Resolves to false if the broker's last process has failed. */
  async stop(signal: string): Promise<boolean> {
    const { clock, logger } = this.#options;
    this.stopRestarting();
    if (this.#process !== null) this.state = "stopping";
    this.#process?.send({ kind: "stop", signal });
    while (this.#process !== null) {
      if ((await within(clock, SILENCE_MS_MAX, this.ask("serving"))) === undefined) {
        logger.error("a broker does not respond to the shutdown, and is killed", { slot: this.slot });
        this.#process?.kill();
      }
      await within(clock, STOP_POLL_MS, this.#running);
    }
    await this.#running;
    return this.failure === null;
  }

  async #keepRunning(): Promise<void> {
    const { clock, logger, retriesFirstStart } = this.#options;
    for (let backoffMs = 0; !this.#lifetime.isStopped;) {
      await this.#runOnce();
      this.#attempted.resolve(false);
      if (this.replicasLeft !== null) return void (this.state = "removed");
      if (this.#lifetime.isStopped || (this.serving === null && !retriesFirstStart)) break;
      const wasStable = clock.monotonicMs() - this.#servingSinceMs > STABLE_MS;
      backoffMs = nextBackoffMs(wasStable ? 0 : backoffMs, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
      this.state = "down";
      const fields = { slot: this.slot, nodeId: this.nodeId, inMs: backoffMs };
      if (this.failure === null) logger.info("a broker has stopped, and is restarted", fields);
      else logger.error("a broker has failed, and is restarted", { ...fields, reason: this.failure });
      await this.#lifetime.sleep(backoffMs);
      if (!this.#lifetime.isStopped) this.restarts++;
    }
    this.state = "stopped";
  }

  async #runOnce(): Promise<void> {
    this.state = "starting";
    [this.replicasLeft, this.#servingSinceMs] = [null, Infinity];
    let reason: string | null = null;
    try {
      const assignment = this.#options.assignment();
      const env = { ...process.env, [SUPERVISED_VARIABLE]: String(this.slot) };
      this.#process = spawnSelf<ToBroker, FromBroker>(["serve"], env, (message) => {
        if (message.kind === "failed") reason = message.reason;
        else this.#receive(message);
      });
      this.#process.send({ kind: "start", assignment });
    } catch (error) {
      // The other brokers go on serving while the machine is out of memory or processes.
      return void (this.failure = `its process cannot start: ${(error as Error).message}`);
    }
    const end = await this.#process.ended;
    this.#process = null;
    this.failure = end === 0 ? null : (reason ?? (typeof end === "number" ? `exit code ${end}` : `killed by ${end}`));
    for (const { resolve } of this.#questions.values()) resolve(null);
    this.#questions.clear();
  }

  #receive(message: Exclude<FromBroker, { kind: "failed" }>): void {
    switch (message.kind) {
      case "placed":
        return this.#options.placed?.(message.place);
      case "ready":
        if (this.state === "starting") this.state = "serving";
        [this.serving, this.failure] = [message.broker, null];
        this.#servingSinceMs = this.#options.clock.monotonicMs();
        return this.#attempted.resolve(true);
      case "answer":
        this.#questions.get(message.question)?.resolve(message.answer);
        return void this.#questions.delete(message.question);
      case "signalled": {
        const signalled = this.#process;
        return void this.#lifetime.after(OWN_SIGNAL_MS, () =>
          signalled?.send({ kind: "stop", signal: message.signal }),
        );
      }
      case "removed":
        this.replicasLeft = message.replicas;
    }
  }
}
