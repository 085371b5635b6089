import { deepStrictEqual as same } from "node:assert";
import { numberedBatch, stamped } from "./batches.ts";
import { FetchModel } from "./model.ts";
import type { ModelLog } from "./model.ts";
import { Rig } from "./rig.ts";
import { ScriptedClient } from "./scripted_client.ts";
import { PARTITIONS } from "./setting.ts";
import type { Setting } from "./setting.ts";
import type { Transitions } from "./transitions.ts";

export type Step =
  | "fetch"
  | "append"
  /** Appends to partition 1, which no fault strikes, and commits. */
  | "append other"
  | "commit"
  | "evict"
  | "flip"
  | "read"
  | "open"
  /** Another leader has replaced the last batch, and this broker leads again. */
  | "truncate"
  | "delete records"
  | "delete topic"
  | "follow"
  /** Time passes until `maxWaitMs` is over, or from then on until the fetch must be answered. */
  | "timeout"
  | "hurry"
  | "disconnect";

/** Each step takes time, so that a timeout which starts again shows. */
const STEP_MS = 3;

/** ScriptedFetch: takes a broker and the model through the same steps, and throws where they differ. */
export class ScriptedFetch {
  readonly #setting: Setting;
  readonly #transitions: Transitions;
  readonly #rig: Rig;
  readonly #model: FetchModel;
  readonly #log: ModelLog;
  #client: ScriptedClient;
  #connection: "open" | "half closed" | "closed" = "open";
  #batchCount = 0;

  constructor(setting: Setting, transitions: Transitions) {
    this.#setting = setting;
    this.#transitions = transitions;
    this.#rig = new Rig(setting);
    this.#model = new FetchModel(setting);
    this.#log = this.#model.logs[0]!;
    this.#client = new ScriptedClient(this.#rig.connect(), setting);
  }

  /** Those that can happen now, and change something. */
  get nextSteps(): Step[] {
    const { isDeleted, logs, waiting } = this.#model;
    const log = this.#log;
    const hasBatch = !isDeleted && log.batches.length > log.start;
    const isIntact = log.damaged === Infinity;
    const flipped = this.#model.endOf(log) - 1;
    const possible: Record<Step, boolean> = {
      fetch: waiting === null && this.#connection === "open",
      append: !isDeleted && log.isLed,
      "append other": !isDeleted,
      commit: !isDeleted && log.isLed && log.highWatermark < log.batches.length,
      evict: hasBatch && !log.isCold,
      flip: hasBatch && isIntact && flipped >= log.start,
      read: this.#rig.hasHeldReads,
      open: logs.some(({ isOpen }) => !isOpen),
      // Recovery decides what becomes of a damaged log that is cut.
      truncate: hasBatch && isIntact,
      "delete records": !isDeleted && log.isLed && log.start < log.highWatermark,
      "delete topic": !isDeleted,
      follow: !isDeleted && log.isLed,
      timeout: waiting !== null,
      hurry: waiting !== null && this.#connection === "open",
      disconnect: waiting !== null,
    };
    return (Object.keys(possible) as Step[]).filter((step) => possible[step]);
  }

  run(step: Step): void {
    this.#apply(step);
    this.#check();
    this.#pass(STEP_MS);
  }

  /** Lets the fetch end, sees what the next one gets, and that nothing is left of either. */
  finish(): void {
    while (this.#model.waiting !== null) this.run("timeout");
    if (this.#connection !== "open") this.#client = new ScriptedClient(this.#rig.connect(), this.#setting);
    this.#connection = "open";
    this.run("fetch");
    for (const step of ["open", "read"] as const) if (this.nextSteps.includes(step)) this.run(step);
    while (this.#model.waiting !== null) this.run("timeout");
    this.#rig.broker.sessions.close();
    same({ waiters: this.#rig.waiterCount, borrowed: this.#rig.disk.borrowed }, { waiters: 0, borrowed: 0 });
  }

  #apply(step: Step): void {
    const log = this.#log;
    const model = this.#model;
    const rig = this.#rig;
    switch (step) {
      case "fetch":
        return model.fetch(this.#client.fetch(model.logs));
      case "append":
        return this.#append(0);
      case "append other":
        this.#commitBeforeOtherFsyncs();
        this.#append(1);
        this.#check();
        return this.#commit();
      case "commit":
        return this.#commit();
      case "evict":
        log.isCold = true;
        return rig.evict();
      case "flip":
        log.isCold = true;
        log.damaged = model.endOf(log) - 1;
        return rig.flip((log.damaged + 1) * log.batches[0]!.length - 2);
      case "read":
        rig.completeReads();
        log.isCold = false;
        return model.completed("loading");
      case "open":
        rig.completeOpening();
        model.logs.at(-1)!.isOpen = true;
        return model.completed("opening");
      case "truncate":
        return this.#truncate();
      case "delete records":
        return rig.deleteRecordsBefore(++log.start);
      case "delete topic":
        this.#commitBeforeOtherFsyncs();
        model.isDeleted = true;
        return rig.deleteTopic();
      case "follow":
        return this.#follow();
      case "timeout": {
        const { sinceMs, untilMs } = model.waiting!;
        const maxWaitEndMs = sinceMs + this.#setting.maxWaitMs;
        return this.#pass((model.nowMs < maxWaitEndMs ? maxWaitEndMs : untilMs) - model.nowMs);
      }
      case "hurry":
        this.#connection = "half closed";
        this.#client.wire.peer.end();
        return model.hurry();
      case "disconnect":
        this.#connection = "closed";
        model.waiting = null;
        return this.#client.wire.peer.close();
    }
  }

  #append(index: number): void {
    const log = this.#model.logs[index]!;
    const { batches, epoch } = log;
    if (log.highWatermark === batches.length) log.syncing = batches.length + 1;
    const batch = numberedBatch(this.#setting.batches, this.#batchCount++);
    this.#rig.append(index, batch);
    batches.push(stamped(batch, batches.length, epoch));
  }

  #commit(): void {
    this.#rig.commit();
    for (const log of this.#model.logs.filter(({ isLed }) => isLed)) {
      log.highWatermark = this.#setting.commit === "fsync" ? log.syncing : log.batches.length;
      log.syncing = log.batches.length;
    }
  }

  /** The rig completes all held fsyncs at once, and each is a wake-up of its own. */
  #commitBeforeOtherFsyncs(): void {
    while (this.#setting.commit === "fsync" && this.nextSteps.includes("commit")) {
      this.#commit();
      this.#check();
    }
  }

  #follow(): void {
    this.#rig.follow();
    this.#log.isLed = false;
    this.#log.epoch++;
  }

  #truncate(): void {
    const log = this.#log;
    this.#commitBeforeOtherFsyncs();
    this.#follow();
    this.#check();
    log.batches.pop();
    this.#rig.truncateAndLead(log.batches.length);
    const committed = this.#setting.commit === "fsync" ? Infinity : log.highWatermark;
    log.highWatermark = Math.min(committed, log.batches.length);
    log.isLed = true;
    log.epoch++;
    this.#append(0);
  }

  /** Stops just before each deadline, and at it. */
  #pass(ms: number): void {
    const model = this.#model;
    const endMs = model.nowMs + ms;
    while (model.nowMs < endMs) {
      const untilMs = model.waiting?.untilMs ?? Infinity;
      const nextMs = Math.min(endMs, model.nowMs < untilMs - 1 ? untilMs - 1 : untilMs);
      this.#rig.time.advance(nextMs - model.nowMs);
      model.nowMs = nextMs;
      this.#check();
    }
  }

  #check(): void {
    const model = this.#model;
    const rig = this.#rig;
    rig.time.settle();
    rig.time.advance(0);
    model.changed(this.#transitions.stage === "loading");
    this.#client.expect(model.takeAnswers());
    const { waiting } = model;
    const isParked = waiting?.stage === "parked";
    const { hasSession } = this.#setting;
    same(
      {
        stage: waiting === null ? null : this.#transitions.stage,
        timers: rig.timerCount,
        // Those that rest in a session are not counted.
        parkedPartitions: isParked && hasSession ? PARTITIONS.length : rig.broker.parkedPartitions,
        hasStrayWaiters: waiting === null && !hasSession && rig.waiterCount > 0,
        isReading: waiting?.stage === "loading" && rig.hasHeldReads,
        hasEnded: this.#client.wire.peer.sawEnd,
        coldReads: rig.disk.coldReads,
        errors: rig.errorLines,
      },
      {
        stage: waiting?.stage ?? null,
        timers: waiting === null ? 0 : 1,
        parkedPartitions: isParked ? PARTITIONS.length : 0,
        hasStrayWaiters: false,
        isReading: waiting?.stage === "loading",
        hasEnded: this.#connection !== "open" && waiting === null,
        coldReads: 0,
        errors: [],
      },
    );
  }
}
