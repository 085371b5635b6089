import type { RecordAddress } from "../../database/records.ts";
import { Stopped } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import type { PlannedWrite } from "../database/backend.ts";
import type { Session } from "../database/session.ts";
import { HttpRefusal } from "./reply.ts";

const CAUSES = "an open transaction may hold the partition back (see `millrace transactions`), or brokers are down";
const always = (): boolean => true;
const never = (): boolean => false;
const SWEEPS = 16;

/** Responds with 503 before a server would close the silent connection. A timer for each would slow appends down. */
export class Deadlines {
  readonly #clock: Clock;
  readonly #ms: number;
  readonly #open: Deadline[] = [];
  #isSweeping = false;

  constructor(clock: Clock, ms: number) {
    this.#clock = clock;
    this.#ms = ms;
  }

  /** After its deadline, the work goes on until its next `check`. If it `startsLater`, it calls `start` itself. */
  run<Result>(work: (deadline: Deadline) => Promise<Result>, startsLater = false): Promise<Result> {
    return new Promise((resolve, reject) => {
      const deadline = new Deadline(reject);
      work(deadline).then(
        (result) => (this.cancel(deadline), resolve(result)),
        (error: unknown) => (this.cancel(deadline), reject(error)),
      );
      if (!startsLater) this.start(deadline);
    });
  }

  start(deadline: Deadline): void {
    deadline.index = this.#open.push(deadline) - 1;
    if (!this.#isSweeping) this.#sweepLater();
  }

  /** For work that has ended, or whose wait has its own limit. */
  cancel(deadline: Deadline): void {
    if (deadline.index < 0) return;
    const last = this.#open.pop()!;
    if (last !== deadline) this.#open[(last.index = deadline.index)] = last;
    deadline.index = -1;
  }

  #sweepLater(): void {
    this.#isSweeping = this.#open.length > 0;
    if (!this.#isSweeping) return;
    this.#clock.after(this.#ms / SWEEPS, () => {
      for (const deadline of [...this.#open]) if (deadline.age(this.#ms)) this.cancel(deadline);
      this.#sweepLater();
    });
  }
}

export class Deadline {
  /** Its place among the open ones, or -1. */
  index = -1;
  readonly #reject: (refusal: HttpRefusal) => void;
  #sweepsLeft = SWEEPS;
  /** Returns true if no write of the request can take effect. */
  #withdraw: () => boolean = always;

  constructor(reject: (refusal: HttpRefusal) => void) {
    this.#reject = reject;
  }

  /** Returns true when it has passed. */
  age(ms: number): boolean {
    if (--this.#sweepsLeft >= 0) return false;
    const outcome = this.#withdraw()
      ? "nothing was written: retry"
      : "the write may still take effect: with a Producer-Id, it is safe to repeat";
    this.#reject(new HttpRefusal(503, `no result in ${ms} ms: ${CAUSES}; ${outcome}`));
    return true;
  }

  /** Throws if the client has had its response. */
  check(): void {
    if (this.#sweepsLeft < 0) throw new Stopped();
  }

  /** For a write that cannot be taken back. */
  beginWrite(): void {
    this.check();
    this.#withdraw = never;
  }

  /** A write that is still queued at the deadline is never sent. */
  write(session: Session, write: PlannedWrite): Promise<RecordAddress[]> {
    this.check();
    this.#withdraw = () => session.backend.withdraw?.(write, new Stopped()) === true;
    return session.write(() => write, undefined);
  }
}
