import { assert } from "../../core/base/assert.ts";
import {
  OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC,
} from "../coordinators/runtime/internal_topic.ts";
import type { GroupCoordinator, GroupCoordinatorOptions } from "../coordinators/group/group_coordinator.ts";
import type { ShareStates } from "../coordinators/group/share/share_states.ts";
import type { Cancel } from "../../io/clock.ts";
import type { Shares } from "../coordinators/share/shares.ts";
import type { Store } from "../../cluster/store/store.ts";
import type { TransactionCoordinator } from "../coordinators/transaction/transaction_coordinator.ts";

type Options = GroupCoordinatorOptions;

/** Of stores that are served: brokers of one process may serve one store. */
const SHARED = new WeakMap<Store, Coordinators>();

/** First the answers to those who were waiting for the broker, then what was left by those before. */
const LOAD_AFTER_MS = 25;

/**
 * Coordinators: groups, transactions and shares of one store, which two of a kind would tear apart: each
 * would answer from its own memory, and overwrite what the other has stored.
 *
 * Each is loaded when it is first asked for; shortly after the start, where its topic is there already: what
 * lies in that has timers, and transactions to complete, whether or not somebody asks.
 *
 * Owner: the brokers that serve the store; the first one to start makes them, the last one to stop ends them.
 */
export class Coordinators {
  readonly #store: Store;
  readonly #groups: Late<GroupCoordinator>;
  readonly #transactions: Late<TransactionCoordinator>;
  readonly #shares: Late<Shares>;
  #users = 0;

  private constructor(options: Options) {
    this.#store = options.store;
    const shareStates: ShareStates = {
      ensureTopic: () => this.shares.states.ensureTopic(),
      initialize: (...asked) => this.shares.states.initialize(...asked),
      delete: (key) => this.shares.states.delete(key),
      readSummary: (key) => this.shares.states.readSummary(key),
    };
    this.#groups = new Late({ ...options, shareStates }, OFFSETS_TOPIC.name, newGroupCoordinator);
    this.#transactions = new Late(options, TRANSACTION_STATE_TOPIC.name, newTransactionCoordinator);
    this.#shares = new Late(options, SHARE_STATE_TOPIC.name, newShares);
  }

  static of(options: Options): Coordinators {
    const present = SHARED.get(options.store);
    if (present !== undefined) return present;
    const made = new Coordinators(options);
    SHARED.set(options.store, made);
    return made;
  }

  get groups(): GroupCoordinator {
    return this.#groups.get();
  }

  get transactions(): TransactionCoordinator {
    return this.#transactions.get();
  }

  get shares(): Shares {
    return this.#shares.get();
  }

  start(): void {
    this.#users++;
    if (this.#users > 1) return;
    this.#groups.start();
    this.#transactions.start();
    this.#shares.start();
  }

  /** Once for each `start`. The last one answers who is parked. */
  stop(): void {
    assert(this.#users > 0, "coordinators stopped more often than started");
    this.#users--;
    if (this.#users > 0) return;
    SHARED.delete(this.#store);
    this.#groups.stop();
    this.#transactions.stop();
    this.#shares.stop();
  }
}

interface Startable {
  start(): void;
  stop(): void;
}

/** A coordinator that is made late. */
class Late<C extends Startable> {
  readonly #options: Options;
  readonly #topicName: string;
  readonly #make: (options: Options) => C;
  #made: C | null = null;
  #phase: "before" | "running" | "stopped" = "before";
  #cancel: Cancel = () => {};

  constructor(options: Options, topicName: string, make: (options: Options) => C) {
    this.#options = options;
    this.#topicName = topicName;
    this.#make = make;
  }

  get(): C {
    if (this.#made !== null) return this.#made;
    this.#cancel();
    this.#made = this.#make(this.#options);
    if (this.#phase === "running") this.#made.start();
    // A request that is answered while the broker stops hears so.
    if (this.#phase === "stopped") this.#made.stop();
    return this.#made;
  }

  start(): void {
    this.#phase = "running";
    const { clock, store } = this.#options;
    if (this.#made !== null) return this.#made.start();
    const isThere = () => store.image.topic(this.#topicName) !== undefined;
    const getSoon = () => {
      this.#cancel = clock.after(LOAD_AFTER_MS, () => void this.get());
    };
    if (isThere()) getSoon();
    // Another broker may create the topic, and this one lead some of it.
    else if (store.peers !== null) {
      const cancel = this.#cancel = store.onImage(() => {
        if (!isThere()) return;
        cancel();
        getSoon();
      });
    }
  }

  stop(): void {
    this.#phase = "stopped";
    this.#cancel();
    this.#made?.stop();
  }
}

function newGroupCoordinator(options: Options): GroupCoordinator {
  const module = require("../coordinators/group/group_coordinator.ts") as
    typeof import("../coordinators/group/group_coordinator.ts");
  return new module.GroupCoordinator(options);
}

function newTransactionCoordinator(options: Options): TransactionCoordinator {
  const module = require("../coordinators/transaction/transaction_coordinator.ts") as
    typeof import("../coordinators/transaction/transaction_coordinator.ts");
  return new module.TransactionCoordinator(options);
}

function newShares(options: Options): Shares {
  const module = require("../coordinators/share/shares.ts") as
    typeof import("../coordinators/share/shares.ts");
  return new module.Shares(options);
}
