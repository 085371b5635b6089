import type { Broker } from "../kafka/broker.ts";
import type { ListenerAuth } from "../kafka/listener_auth.ts";
import { BrokerMetrics } from "./broker_metrics.ts";
import { ControllerMetrics } from "./controller_metrics.ts";
import type { ControllerSource } from "./controller_metrics.ts";
import { Exposition } from "./exposition.ts";
import type { Scrape } from "./exposition.ts";
import { addRequests } from "./request_metrics.ts";
import type { RequestTimes } from "../kafka/request_times.ts";
import { addDisks } from "./storage_metrics.ts";
import { symptomLabel } from "../../core/model/sickness.ts";
import type { SickBroker } from "../../core/model/sickness.ts";
import type { Clock } from "../../io/clock.ts";
import { Turn } from "../../io/async/turn.ts";
import type { DirectoryPlace } from "../../cluster/store/several_directories.ts";
import type { Store } from "../../cluster/store/store.ts";
import { ProcessMetrics } from "./process_metrics.ts";

/** The time slice of a scrape, and so the delay that it adds to requests. */
const TURN_MS = 1;

export interface MeasuredNode {
  readonly clock: Clock;
  readonly nodeId: number;
  readonly directories: readonly DirectoryPlace[];
  readonly requests: RequestTimes;
  /** Null if the node does not have this role. */
  readonly broker: Broker | null;
  readonly controller: ControllerSource | null;
  readonly listenerAuth: readonly ListenerAuth[];
  /** Absent or null: the node is no broker of a cluster. */
  readonly member?: { readonly sickBrokers: readonly SickBroker[] } | null | undefined;
}

/** Builds the `GET /metrics` response. It is created at the first scrape and lives as long as the process. */
export class NodeMetrics {
  /** Adds the metrics of another service in this process. */
  addMore: (exposition: Exposition) => void = () => {};
  readonly #node: MeasuredNode;
  readonly #process: ProcessMetrics;
  readonly #broker: BrokerMetrics | null;
  readonly #controller: ControllerMetrics | null;
  /** The scrapes under way, by whether they have names. */
  readonly #scrapes = new Map<boolean, Promise<readonly Uint8Array[]>>();

  constructor(node: MeasuredNode) {
    this.#node = node;
    this.#process = new ProcessMetrics(node.clock);
    this.#broker = node.broker && new BrokerMetrics(node.broker);
    this.#controller = node.controller && new ControllerMetrics(node.controller, node.nodeId);
  }

  /** `quorum` is set if the broker is also a controller. */
  static ofBroker(
    broker: Broker,
    quorum: ControllerSource | null,
    ofQuorum?: Broker["listenerAuth"],
    member?: MeasuredNode["member"],
  ): NodeMetrics {
    const { clock, store } = broker;
    const { directories, nodeId } = store;
    const requests = broker.measureRequests();
    const controller = store.peers === null ? ownController(store) : quorum;
    const listenerAuth = [...new Map([...broker.listenerAuth, ...(ofQuorum ?? [])]).values()];
    return new NodeMetrics({ clock, nodeId, directories, requests, broker, controller, listenerAuth, member });
  }

  /** Concurrent scrapes share one result, so a flood causes no extra work. */
  text(withNames = true): Promise<readonly Uint8Array[]> {
    const collect = async (): Promise<readonly Uint8Array[]> => (await this.#fill(new Exposition(withNames))).pieces();
    const text = this.#scrapes.get(withNames) ?? collect().finally(() => this.#scrapes.delete(withNames));
    this.#scrapes.set(withNames, text);
    return text;
  }

  /** For the supervisor of a machine's brokers, which serves all their metrics together. */
  async scrape(withNames: boolean): Promise<Scrape> {
    return (await this.#fill(new Exposition(withNames, { broker_id: this.#node.nodeId }))).scrape();
  }

  async #fill(exposition: Exposition): Promise<Exposition> {
    const { clock, directories, requests } = this.#node;
    const turn = new Turn(clock, TURN_MS);
    this.#process.addTo(exposition);
    addRequests(exposition, requests, clock.monotonicMs());
    addDisks(exposition, directories, clock.monotonicMs());
    addCertificates(exposition, this.#node.listenerAuth);
    if (this.#node.broker !== null) addSickBrokers(exposition, this.#node.nodeId, this.#node.member?.sickBrokers ?? []);
    this.addMore(exposition);
    await this.#controller?.addTo(exposition, turn);
    await this.#broker?.addTo(exposition, turn);
    return exposition;
  }
}

function addCertificates(exposition: Exposition, listenerAuth: readonly ListenerAuth[]): void {
  const help = "When the certificate of a TLS listener expires, in seconds since 1970";
  const gauge = exposition.gauge("millrace_certificate_expiry_timestamp_seconds", help);
  for (const { listener, tls } of listenerAuth) {
    const expiry = tls?.identity.expiry ?? null;
    if (expiry !== null) gauge.add(expiry.expiresAtMs / 1000, { listener, subject: expiry.subject });
  }
}

function addSickBrokers(exposition: Exposition, nodeId: number, sickBrokers: readonly SickBroker[]): void {
  const gauge = exposition.gauge(
    "millrace_sick_broker",
    "1 for each broker that this node or the controller finds sick",
  );
  // Without a series, a healthy cluster would look like one whose metric is not scraped.
  if (sickBrokers.length === 0) gauge.add(0, { broker: String(nodeId), symptom: "none" });
  for (const { brokerId, symptom } of sickBrokers)
    gauge.add(1, { broker: String(brokerId), symptom: symptomLabel(symptom) });
}

/** A single node is its own controller. */
function ownController(store: Store): ControllerSource {
  return {
    get image() {
      return store.image;
    },
    leaderId: store.nodeId,
    epoch: store.image.position.epoch,
    onImage: (listener) => void store.onImage(listener),
  };
}
