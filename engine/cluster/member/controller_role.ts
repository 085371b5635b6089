import { Controller } from "../controller/controller.ts";
import type { ControllerSettings } from "../controller/controller.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import { hasElr, minIsrRecords } from "../metadata/eligible_leaders.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { MetadataSlices } from "../metadata/slices.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { memberNumber } from "../../core/config/member_config.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { LeadershipListener, LedLog } from "../quorum/metadata_quorum.ts";
import type { Predecessor } from "../raft/raft_voter.ts";
import { withDynamicConfigs } from "../metadata/configs/broker_configs.ts";
import { afterwards } from "../store/store_start.ts";
import type { RewoundMark } from "../metadata/rewound.ts";
import { producerIdFloor } from "../metadata/rewound.ts";

export interface ControllerRoleOptions {
  readonly clusterId: string;
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly settings: ControllerSettings;
  readonly slices: MetadataSlices;
  /** Null if this process has no broker role. */
  readonly ownBrokerId: number | null;
  /** The bootstrap records of a new cluster. */
  readonly firstRecords: () => readonly MetadataRecord[];
  readonly rewound: RewoundMark;
  /** See HolderCheck. */
  readonly isClone: () => boolean;
  /** See MetadataQuorum. */
  readonly missesObserver: (brokerId: number) => boolean;
  readonly isVoter: (nodeId: number) => boolean;
  /** This node has become the active controller. */
  readonly begun: () => void;
}

/**
 * ControllerRole: runs a Controller while this node leads the quorum.
 *
 * Owner: the controller's process. Errors: KafkaError NOT_CONTROLLER from `require`.
 */
export class ControllerRole implements LeadershipListener {
  readonly #options: ControllerRoleOptions;
  #active: Controller | null = null;
  #producerIdFloor: number;
  /** One skip is enough, because a log can only be rewound while its node is down. */
  #fork: "none" | "seen" | "skipped" = "none";
  #isRegistered = false;

  constructor(options: ControllerRoleOptions) {
    this.#options = options;
    this.#producerIdFloor = producerIdFloor(options.clock.wallMs());
  }

  /** Null unless this node is the active controller. */
  get active(): Controller | null {
    return this.#active;
  }

  require(): Controller {
    if (this.#active !== null) return this.#active;
    throw new KafkaError(ErrorCode.NOT_CONTROLLER, "this node is not the active controller");
  }

  configOf(image: MetadataImage): BrokerConfig {
    return withDynamicConfigs(this.#options.config, image);
  }

  begin(epoch: number, log: LedLog, predecessor?: Predecessor): void {
    const { config, logger } = this.#options;
    logger.info("this node is the active controller", { epoch });
    if (log.latest.metadataVersion === 0) this.#bootstrap(log);
    const configOf = (image: MetadataImage) => this.configOf(image);
    const floor = this.#producerIdFloor;
    this.#active = new Controller({ ...this.#options, metadata: log, configOf, producerIdFloor: floor });
    this.#active.start();
    if (this.#options.rewound.isSet || this.#fork === "seen") this.#skipAhead(this.#active);
    if (this.#options.isClone() && !this.#isRegistered) {
      logger.warn("this cluster is a copy of one that still runs: its brokers are fenced until they register again");
      this.#logFailure(this.#active.fenceAll());
    }
    if (predecessor !== undefined) {
      // Sessions count from the last heartbeat, which was that old on average.
      const ageMs = memberNumber(config, "broker.heartbeat.interval.ms") / 2;
      this.#active.missedSince(predecessor.id, (predecessor.heardMs - ageMs) as MonotonicMs);
    }
    this.#options.begun();
  }

  end(): void {
    this.#active?.stop();
    this.#active = null;
  }

  /** An active controller has committed this process's registration, so it has dealt with any rewind or copy. */
  registered(): void {
    this.#isRegistered = true;
    this.#options.rewound.clear();
  }

  /** A peer has committed metadata that this log lacks. */
  forked(): void {
    if (this.#fork !== "none") return;
    this.#fork = "seen";
    if (this.#active !== null) this.#skipAhead(this.#active);
  }

  /** Bootstraps a cluster that has no metadata yet. */
  #bootstrap(log: LedLog): void {
    const { config, firstRecords } = this.#options;
    this.#producerIdFloor = 0;
    const records = [...firstRecords()];
    const image = afterwards(log.latest, records);
    if (hasElr(image)) records.push(...minIsrRecords(image, config));
    this.#logFailure(log.append(records));
  }

  #skipAhead(controller: Controller): void {
    const coversFork = this.#fork === "seen";
    const skipped = controller.skipAhead().then(() => {
      if (coversFork) this.#fork = "skipped";
      this.#options.rewound.clear();
    });
    this.#logFailure(skipped);
  }

  #logFailure(appended: Promise<unknown>): void {
    appended.catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      this.#options.logger.warn("the initial metadata was not written", { reason: error.message });
    });
  }
}
