import { FIRST_SLOT } from "../../../core/config/machine_config.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import { nextBackoffMs } from "../../../io/async/wait.ts";
import type { OwnProcess } from "../../../io/bun/programs.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/logger.ts";
import type { Neighbour } from "../../../tools/ui/broker_usage.ts";
import type { Replies, Assignment, FirstPlace, FromBroker, Question, ServingBroker, ToBroker } from "./messages.ts";

const BACKOFF_MS_MIN = 250;
const BACKOFF_MS_MAX = 30_000;
/** A broker that has served this long is restarted as quickly as at first. */
const STABLE_MS = 60_000;
/** Time for a signal to the whole service to reach the supervisor, too. */
const OWN_SIGNAL_MS = 250;
/** A broker is killed after a minute of silence. Counting polls leaves out a pause of the whole machine. */
const POLL_MS = 5_000;
const SILENT_POLLS_MAX = 12;

/** A listener's advice does not help a further broker. */
export function withStepAdvice(reason: string): string {
  return reason.replace(/choose another port with --port$/, "set another machine.port.step");
}

export type BrokerState = "waiting" | "starting" | "serving" | "down" | "stopping" | "stopped" | "removed";

export interface SupervisedOptions {
  readonly slot: number;
  /** From its directory. Null if it is new, or the file is damaged. */
  readonly storedNodeId: number | null;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Both are called for each start. */
  readonly spawn: (onMessage: (message: FromBroker) => void) => OwnProcess<ToBroker>;
  readonly assignment: () => Assignment;
  /** A broker that fails before it has ever served stays stopped, unless this is set. */
  readonly retriesFirstStart: boolean;
  /** It has given up a replica. */
  readonly shed?: () => void;
  readonly placed?: (place: FirstPlace) => void;
  readonly neighbours: () => Promise<readonly Neighbour[]>;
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
  /** False as long as a failure leaves it stopped. */
  isRetried: boolean;
  /** From its last ready line. */
  serving: ServingBroker | null = null;
  failure: string | null = null;
  /** Once it is removed: how many partitions its metadata still assigned to it. */
  replicasLeft: number | null = null;
  readonly #options: SupervisedOptions;
  readonly #lifetime: Lifetime;
  readonly #attempted = Promise.withResolvers<boolean>();
  readonly #questions = new Map<Question, PromiseWithResolvers<Replies[Question] | null>>();
  #process: OwnProcess<ToBroker> | null = null;
  #running: Promise<void> = Promise.resolve();
  #servingSinceMs = Infinity;
  #isStartCancelled = false;

  constructor(options: SupervisedOptions) {
    this.#options = options;
    this.slot = options.slot;
    this.isRetried = options.retriesFirstStart;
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
  ask<Q extends Question>(question: Q): Promise<Replies[Q] | null> {
    if (this.#process === null) return Promise.resolve(null);
    if (!this.#questions.has(question)) {
      this.#questions.set(question, Promise.withResolvers());
      this.#process.send({ kind: "ask", question });
    }
    return this.#questions.get(question)!.promise as Promise<Replies[Q] | null>;
  }

  setRoutes(routes: Assignment["routes"]): void {
    this.#process?.send({ kind: "routes", routes });
  }

  /** For a broker whose turn to stop comes later. */
  stopRestarting(): void {
    this.#lifetime.stop();
  }

  /** A controlled shutdown. Resolves to false if the broker's last process has failed. */
  async stop(signal: string): Promise<boolean> {
    this.stopRestarting();
    this.#isStartCancelled = this.state === "starting";
    if (this.#process !== null) this.state = "stopping";
    this.#process?.send({ kind: "stop", signal });
    await this.#running;
    return this.failure === null;
  }

  /** Recovery may block a broker's loop for long, so during a start the use of the CPU counts as a sign of life. */
  #killIfSilent(running: OwnProcess<ToBroker>): Cancel {
    const { clock, logger } = this.#options;
    let silentPolls = 0;
    let isAsking = false;
    let ticks: number | null = null;
    return clock.every(POLL_MS, () => {
      if (!isAsking) void this.ask("serving").then(() => ([silentPolls, isAsking] = [0, false]));
      isAsking = true;
      if (this.state === "starting") {
        const before = ticks;
        ticks = running.cpuTicks();
        if (ticks === null || ticks !== before) silentPolls = 0;
      }
      if (silentPolls++ !== SILENT_POLLS_MAX) return;
      logger.error("a broker has not responded for a minute, and is killed", { slot: this.slot, nodeId: this.nodeId });
      running.kill();
    });
  }

  async #keepRunning(): Promise<void> {
    const { clock, logger } = this.#options;
    for (let backoffMs = 0; !this.#lifetime.isStopped;) {
      await this.#runOnce();
      this.#attempted.resolve(false);
      if (this.replicasLeft !== null) return void (this.state = "removed");
      if (this.#lifetime.isStopped || !this.isRetried) break;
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
      this.#process = this.#options.spawn((message) => {
        if (message.kind !== "failed") return this.#receive(message);
        reason = this.slot === FIRST_SLOT ? message.reason : withStepAdvice(message.reason);
        this.isRetried ||= message.isDataGone;
      });
      this.#process.send({ kind: "start", assignment });
    } catch (error) {
      // The other brokers go on serving while the machine is out of memory or processes.
      return void (this.failure = `its process cannot start: ${(error as Error).message}`);
    }
    const end = await this.#process.ended.finally(this.#killIfSilent(this.#process));
    this.#process = null;
    // systemd may signal a broker before it listens for signals.
    const isClean = end === 0 || ((end === 1 || end === "SIGTERM") && this.#isStartCancelled);
    this.failure = isClean ? null : (reason ?? (typeof end === "number" ? `exit code ${end}` : `killed by ${end}`));
    for (const { resolve } of this.#questions.values()) resolve(null);
    this.#questions.clear();
  }

  #receive(message: Exclude<FromBroker, { kind: "failed" }>): void {
    switch (message.kind) {
      case "placed":
        return this.#options.placed?.(message.place);
      case "ready":
        if (this.state === "starting") this.state = "serving";
        [this.serving, this.failure, this.isRetried] = [message.broker, null, true];
        this.#servingSinceMs = this.#options.clock.monotonicMs();
        return this.#attempted.resolve(true);
      case "reply":
        this.#questions.get(message.question)?.resolve(message.reply);
        return void this.#questions.delete(message.question);
      case "signalled": {
        const signalled = this.#process;
        return void this.#lifetime.after(OWN_SIGNAL_MS, () =>
          signalled?.send({ kind: "stop", signal: message.signal }),
        );
      }
      case "shed":
        return this.#options.shed?.();
      case "askNeighbours": {
        const asking = this.#process;
        return void this.#options.neighbours().then((neighbours) => asking?.send({ kind: "neighbours", neighbours }));
      }
      case "removed":
        this.replicasLeft = message.replicas;
    }
  }
}
