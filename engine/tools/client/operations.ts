import type { Client } from "../../cluster/client/client.ts";
import type { Cluster } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { ErrorCode, isRetriable } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { Stopped, ignore, sleep } from "../../io/async/wait.ts";
import type { Stop } from "../../io/async/wait.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import { keepProcessAlive } from "../../io/keep_alive.ts";

/** Time is counted in ticks, so that a pause of this process is not taken for the server's silence. */
const TICK_MS = 50;
/** A broker that is silent for this long may have been replaced, so the others are asked. */
const SUSPECT_MS = 300;
const PAUSE_MS_MAX = 500;
/** The pause before a retry is this share of the pauses so far, and so adds little to an outage. */
const PAUSE_SHARE = 1 / 6;

/** Names the broker for a request: a partition's leader, or a coordinator. */
export interface Route {
  /** -1 if there is none now. */
  readonly nodeId: number;
  /** Of a partition. */
  readonly name?: string;
  /** Asks the cluster again. Rejects only if the route will never lead anywhere. */
  renew(): Promise<void>;
}

export interface OperationsOptions {
  readonly cluster: Cluster;
  readonly clock: Clock;
  /** How long an operation waits without progress. */
  readonly timeoutMs: number;
  /** Picks errors that the protocol calls retriable, and that are not worth a wait. */
  readonly isFinal?: (error: KafkaError) => boolean;
  /** Called at the first failure after a success. */
  readonly onTrouble?: ((error: Error) => void) | undefined;
}

/** Nothing has moved for the whole timeout. */
export class TimedOut extends KafkaError {
  constructor(timeoutMs: number, last: Error | null) {
    const reasons = last === null ? ["no response"] : [last.message, (last.cause as Error | undefined)?.message ?? []];
    super(
      ErrorCode.REQUEST_TIMED_OUT,
      `no progress for ${timeoutMs} ms: ${reasons.flat().join(": ")}`,
      last ?? undefined,
    );
  }
}

/** No retry can help, whatever the code says. */
export class FinalError extends KafkaError {}

interface Wait {
  readonly interrupt: (error: unknown) => void;
  readonly onTick: (() => void) | undefined;
}

/** Runs the operations of one client, with one timer for all their deadlines. They keep the process alive. */
export class Operations {
  readonly options: OperationsOptions;
  isInTrouble = false;
  readonly #running = new Set<Operation>();
  #stopTicking: Cancel | null = null;
  #failure: Error | null = null;

  constructor(options: OperationsOptions) {
    this.options = options;
  }

  /** Rejects with Stopped soon after `stop` is aborted. */
  async run<Result>(
    work: (operation: Operation) => Promise<Result>,
    stop?: Stop,
    timeoutMs = this.options.timeoutMs,
  ): Promise<Result> {
    if (this.#failure !== null) throw this.#failure;
    const operation = new Operation(this, timeoutMs, stop);
    this.#running.add(operation);
    this.#stopTicking ??= this.#tick();
    try {
      return await work(operation);
    } finally {
      this.#running.delete(operation);
    }
  }

  /** For work that has a deadline of its own. */
  stoppable<Result>(work: Promise<Result>, stop: Stop | undefined): Promise<Result> {
    return stop === undefined ? work : this.run((operation) => operation.during(work), stop, Infinity);
  }

  /** Fails all operations, also later ones. */
  end(failure: Error): void {
    this.#failure ??= failure;
    for (const operation of this.#running) operation.end(failure);
    this.#stopTicking?.();
  }

  isPassing(error: unknown): error is Error {
    if (!(error instanceof KafkaError)) return error instanceof ConnectionLost;
    if (error instanceof FinalError || error instanceof TimedOut) return false;
    return isRetriable(error.errorCode) && this.options.isFinal?.(error) !== true;
  }

  #tick(): Cancel {
    const mayEnd = keepProcessAlive();
    const cancel = this.options.clock.every(TICK_MS, () => {
      for (const operation of this.#running) operation.tick();
      if (this.#running.size === 0) this.#stopTicking?.();
    });
    return () => {
      mayEnd();
      cancel();
      this.#stopTicking = null;
    };
  }
}

/** One piece of work against a cluster, with its retries. Each of its waits ends when it times out or is stopped. */
export class Operation {
  readonly #all: Operations;
  readonly #timeoutMs: number;
  readonly #stop: Stop | undefined;
  readonly #waits = new Set<Wait>();
  #silentMs = 0;
  #pausedMs = 0;
  #lastError: Error | null = null;
  #failure: Error | null = null;

  constructor(all: Operations, timeoutMs: number, stop: Stop | undefined) {
    this.#all = all;
    this.#timeoutMs = timeoutMs;
    this.#stop = stop;
  }

  /** Restarts the deadline. */
  progressed(): void {
    this.#silentMs = this.#pausedMs = 0;
  }

  /** Names the reason, should the operation time out. */
  waitsFor(reason: Error): void {
    this.#lastError = reason;
  }

  /** Repeats `attempt` while it fails for a reason that may pass. */
  async retry<Result>(attempt: () => Promise<Result>, isExcepted?: (error: Error) => boolean): Promise<Result> {
    for (const all = this.#all; ;) {
      try {
        const result = await attempt();
        all.isInTrouble = false;
        return result;
      } catch (error) {
        if (!all.isPassing(error) || isExcepted?.(error) === true) throw error;
        if (!all.isInTrouble) all.options.onTrouble?.(error);
        all.isInTrouble = true;
        await this.pause(error);
      }
    }
  }

  /** Before another attempt. */
  pause(reason: Error, extraMs = 0): Promise<void> {
    const ms = Math.min(PAUSE_MS_MAX, Math.ceil(1 + PAUSE_SHARE * this.#pausedMs)) + extraMs;
    this.#pausedMs += ms;
    this.waitsFor(reason);
    return this.during(sleep(this.#all.options.clock, ms));
  }

  /**
   * One attempt. It is given up as soon as the route leads elsewhere, and after a failure the route is renewed. `send`
   * is never called once this has rejected. `heldMs` is how long the broker may hold the request.
   */
  async call<Result>(
    route: Route,
    channel: string,
    send: (client: Client) => Promise<Result>,
    heldMs = 0,
  ): Promise<Result> {
    const { nodeId } = route;
    let client: Client | null = null;
    let waitedMs: number = -heldMs;
    let isOver: boolean = false;
    const outcome = Promise.withResolvers<Result>();
    const abandon = (error: unknown): void => {
      if (isOver) return;
      outcome.reject(error);
      // Later requests must not queue behind this one.
      client?.close();
    };
    const suspect = async (): Promise<void> => {
      await route.renew();
      if (route.nodeId !== nodeId) throw new ConnectionLost(`broker ${nodeId} is silent, and has been replaced`);
    };
    const onTick = (): void => {
      waitedMs += TICK_MS;
      if (waitedMs > 0 && waitedMs % SUSPECT_MS < TICK_MS) suspect().catch(abandon);
    };
    this.#all.options.cluster
      .broker(nodeId, channel, route.name)
      .then((connected) => (isOver || this.#failure !== null ? outcome.promise : send((client = connected))))
      .then(outcome.resolve, outcome.reject);
    try {
      return await this.during(outcome.promise, onTick);
    } catch (error) {
      isOver = true;
      if (this.#all.isPassing(error) && !isOfTransaction(error)) {
        this.waitsFor(error);
        await this.during(route.renew());
      }
      throw error;
    } finally {
      isOver = true;
    }
  }

  /** Asks any broker until one has served a request that may be served twice. */
  callAny<Result>(send: (client: Client) => Promise<Result>): Promise<Result> {
    return this.retry(() => this.during(this.#all.options.cluster.anyInTurn(send)));
  }

  /** Time counts against the deadline only in here. */
  during<Result>(work: Promise<Result>, onTick?: () => void): Promise<Result> {
    if (this.#failure !== null) {
      work.catch(ignore);
      return Promise.reject(this.#failure);
    }
    const { promise, reject, resolve } = Promise.withResolvers<Result>();
    const wait = { interrupt: reject, onTick };
    this.#waits.add(wait);
    work.then(
      (result) => (this.#waits.delete(wait), resolve(result)),
      (error: unknown) => (this.#waits.delete(wait), reject(error)),
    );
    return promise;
  }

  tick(): void {
    if (this.#stop?.aborted === true) return this.end(new Stopped());
    if (this.#waits.size > 0) this.#silentMs += TICK_MS;
    if (this.#silentMs > this.#timeoutMs) return this.end(new TimedOut(this.#timeoutMs, this.#lastError));
    for (const { onTick } of this.#waits) onTick?.();
  }

  end(failure: Error): void {
    this.#failure ??= failure;
    for (const { interrupt } of this.#waits) interrupt(this.#failure);
    this.#waits.clear();
  }
}

/** The right broker has asked for patience. */
function isOfTransaction(error: Error): boolean {
  const code = error instanceof KafkaError ? error.errorCode : ErrorCode.NONE;
  return code === ErrorCode.CONCURRENT_TRANSACTIONS || code === ErrorCode.UNSTABLE_OFFSET_COMMIT;
}
