/** What /health, /livez, /readyz and /metrics say about a machine: the sum of what its brokers say. */
import { Problems } from "../../../core/model/problem.ts";
import type { Problem, ReportedProblem } from "../../../core/model/problem.ts";
import { within } from "../../../io/async/wait.ts";
import type { Clock } from "../../../io/clock.ts";
import { releaseVersion } from "../../../io/system/version.ts";
import { Exposition, joinScrapes } from "../../../server/metrics/exposition.ts";
import { PROBLEMS_TOLD_MAX } from "../../../server/net/broker_limits.ts";
import type { Health } from "../../../server/net/health.ts";
import type { Neighbour } from "../../../tools/ui/broker_usage.ts";
import type { Status } from "../status_access.ts";
import type { Replies, Question } from "./messages.ts";
import type { SupervisedBroker } from "./supervised_broker.ts";

/** One broker that hangs must not hide the others from a probe or a scrape, so these are below the usual timeouts. */
const PROBE_MS_MAX = 1_500;
const SCRAPE_MS_MAX = 5_000;
/** The strict check asks the controller, and allows it two seconds. */
const STRICT_MS_MAX = 3_000;
/** As for a single node, the prober's own timeout decides how long a loop may stall. */
const LIVENESS_MS_MAX = 60_000;

export interface Machine {
  readonly brokers: readonly SupervisedBroker[];
  readonly phase: "starting" | "serving" | "stopping";
  /** Why the count has not changed yet. */
  readonly problems: readonly Problem[];
}

interface Asked<Q extends Question> {
  readonly broker: SupervisedBroker;
  /** Null: it has no process. Undefined: it did not respond. */
  readonly reply: Replies[Q] | null | undefined;
}

export class MachineStatus implements Status {
  readonly #machine: Machine;
  readonly #clock: Clock;
  /** The scrapes under way, by whether they have names. */
  readonly #scrapes = new Map<boolean, Promise<readonly Uint8Array[]>>();

  constructor(machine: Machine, clock: Clock) {
    this.#machine = machine;
    this.#clock = clock;
  }

  /** The first broker's details stay at the top, where --founders and scripts for a single node look. */
  async health(): Promise<Health> {
    const asked = await this.#askAll("health", PROBE_MS_MAX);
    const own = new Problems();
    own.add(() => this.#machine.problems);
    own.add(() =>
      asked
        .filter(({ reply, broker }) => reply === undefined || (broker.failure !== null && broker.state !== "stopped"))
        .map((each): Problem => ({ kind: "broker_down", reason: absenceOf(each) })),
    );
    const { count, problems: ofMachine } = own.list(PROBLEMS_TOLD_MAX);
    const detailsOf = ({ reply }: Asked<"health">): Health["details"] => reply?.details ?? {};
    const sum = (name: string): number => asked.reduce((total, each) => total + Number(detailsOf(each)[name] ?? 0), 0);
    const ofBrokers = asked.flatMap((each) =>
      ((detailsOf(each)["problems"] ?? []) as ReportedProblem[]).map((one) => ({ ...one, slot: each.broker.slot })),
    );
    const problems = [...ofMachine, ...ofBrokers].sort((one, other) => one.level.localeCompare(other.level));
    const details = {
      version: releaseVersion(),
      ...(asked[0] && detailsOf(asked[0])),
      ...(this.#machine.phase === "starting" && { starting: true }),
      connections: sum("connections"),
      diskFault: asked.map((each) => detailsOf(each)["diskFault"]).find(Boolean) ?? null,
      stopping: this.#machine.phase === "stopping",
      problemCount: count + sum("problemCount"),
      problems: problems.slice(0, PROBLEMS_TOLD_MAX),
      brokers: this.#machine.brokers.map(({ nodeId, pid, restarts, slot, state }) => ({
        slot,
        nodeId,
        pid,
        state,
        restarts,
      })),
    };
    return { ok: this.#machine.phase === "serving" && asked.every(({ reply }) => reply?.ok === true), details };
  }

  /** A broker that has crashed does not count, because the supervisor restarts it. */
  async live(): Promise<string[]> {
    return (await this.#askAll("serving", LIVENESS_MS_MAX)).filter(({ reply }) => reply === undefined).map(absenceOf);
  }

  async serving(withNames = true): Promise<string[]> {
    if (this.#machine.phase === "stopping") return ["the node is stopping"];
    // The error that ended a broker may name a topic.
    const absence = withNames ? absenceOf : ({ broker }: Asked<"serving">) => `${nameOf(broker)} is not serving`;
    const reasons = (await this.#askAll("serving", PROBE_MS_MAX)).flatMap(
      (each) => each.reply?.map((reason) => `${nameOf(each.broker)}: ${reason}`) ?? absence(each),
    );
    return reasons.length === 0 && this.#machine.phase === "starting" ? ["the node is starting"] : reasons;
  }

  async strict(): Promise<string[]> {
    const reasons = await this.serving();
    if (reasons.length > 0) return reasons;
    return [...new Set((await this.#askAll("strict", STRICT_MS_MAX)).flatMap((each) => each.reply ?? absenceOf(each)))];
  }

  /** Concurrent scrapes share one result. */
  metrics(withNames: boolean): Promise<readonly Uint8Array[]> {
    const scrapes = this.#scrapes;
    const scrape = scrapes.get(withNames) ?? this.#collect(withNames).finally(() => scrapes.delete(withNames));
    scrapes.set(withNames, scrape);
    return scrape;
  }

  async #collect(withNames: boolean): Promise<readonly Uint8Array[]> {
    const asked = await this.#askAll(withNames ? "metrics" : "metricsWithoutNames", SCRAPE_MS_MAX);
    const exposition = new Exposition();
    const up = exposition.gauge(
      "millrace_machine_broker_up",
      "1 for each broker of this machine that serves and responds",
    );
    const restarts = exposition.counter(
      "millrace_machine_broker_restarts_total",
      "Restarts of a broker by its supervisor",
    );
    for (const { reply, broker } of asked) {
      const labels = { broker_id: broker.nodeId ?? "", slot: broker.slot };
      up.add(Number(broker.state === "serving" && Boolean(reply)), labels);
      restarts.add(broker.restarts, labels);
    }
    return [joinScrapes([exposition.scrape(), ...asked.map(({ reply }) => reply ?? [])])];
  }

  #askAll<Q extends Question>(question: Q, waitMsMax: number): Promise<Asked<Q>[]> {
    const members = this.#machine.brokers.filter(({ state }) => state !== "removed");
    return Promise.all(
      members.map(async (broker) => ({ broker, reply: await within(this.#clock, waitMsMax, broker.ask(question)) })),
    );
  }
}

/** Asks the other brokers that the cluster knows, for the web UI. */
export function neighboursOf(
  asking: SupervisedBroker,
  all: readonly SupervisedBroker[],
  clock: Clock,
): Promise<Neighbour[]> {
  const others = all.filter((broker) => broker !== asking && broker.state !== "removed" && broker.nodeId !== null);
  return Promise.all(
    others.map(async (broker) => ({
      nodeId: broker.nodeId!,
      usage: await within(clock, PROBE_MS_MAX, broker.ask("usage"), () => null),
    })),
  );
}

export function nameOf({ nodeId, slot }: SupervisedBroker): string {
  return nodeId === null ? `broker ${slot}` : `broker ${slot} (node ${nodeId})`;
}

function absenceOf({ reply, broker }: Asked<Question>): string {
  if (reply === undefined) return `${nameOf(broker)} does not respond: its process is ${broker.pid}`;
  return broker.failure === null ? `${nameOf(broker)} is not running` : `${nameOf(broker)} is down: ${broker.failure}`;
}
