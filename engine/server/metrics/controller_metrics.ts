import type { Turn } from "../../io/async/turn.ts";
import { changedPartitions, isUncleanElection } from "../../cluster/metadata/changed_partitions.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { ImageListener } from "../../cluster/store/store.ts";
import type { Exposition } from "./exposition.ts";

/** A controller in a cluster, or a single node. */
export interface ControllerSource {
  readonly image: MetadataImage;
  /** -1 if there is no leader. */
  readonly leaderId: number;
  readonly epoch: number;
  onImage(listener: ImageListener): void;
}

/** The cluster as one controller sees it. As in Kafka, every controller reports cluster-wide values. */
export class ControllerMetrics {
  readonly #source: ControllerSource;
  readonly #nodeId: number;
  #uncleanElections = 0;

  constructor(source: ControllerSource, nodeId: number) {
    this.#source = source;
    this.#nodeId = nodeId;
    source.onImage((image, delta) => {
      if (source.leaderId !== nodeId) return;
      for (const each of changedPartitions(image, delta)) {
        if (isUncleanElection(each)) this.#uncleanElections++;
      }
    });
  }

  async addTo(exposition: Exposition, turn: Turn): Promise<void> {
    const { epoch, image, leaderId } = this.#source;
    let offline = 0;
    let imbalanced = 0;
    for (const { partitions } of image.topics()) {
      if (turn.isOver) await turn.next();
      for (const { leader, replicas } of partitions) {
        if (leader < 0) offline++;
        if (leader !== replicas[0]) imbalanced++;
      }
    }
    const fenced = [...image.brokers.values()].filter((broker) => broker.fenced).length;
    const add = (name: string, help: string, value: number) =>
      exposition.gauge(`kafka_controller_kafkacontroller_${name}`, help).add(value);
    add("activecontrollercount", "1 on the active controller", Number(leaderId === this.#nodeId));
    add("activebrokercount", "Brokers in service", image.brokers.size - fenced);
    add("fencedbrokercount", "Registered brokers that are fenced", fenced);
    add("offlinepartitionscount", "Partitions of the cluster without a leader", offline);
    add("preferredreplicaimbalancecount", "Partitions not led by their preferred replica", imbalanced);
    add("globaltopiccount", "Topics of the cluster", image.topicCount);
    add("globalpartitioncount", "Partitions of the cluster", image.partitionCount);
    add("lastappliedrecordoffset", "Last metadata offset applied on this node", image.position.offset);
    const unclean = "kafka_controller_controllerstats_uncleanleaderelections_total";
    exposition.counter(unclean, "Unclean leader elections by this controller").add(this.#uncleanElections);
    exposition.gauge("kafka_server_raftmetrics_current_leader", "The active controller; -1: none").add(leaderId);
    exposition.gauge("kafka_server_raftmetrics_current_epoch", "Epoch of the quorum's leader").add(epoch);
  }
}
