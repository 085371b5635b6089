import { Controller } from "../controller/controller.ts";
import type { ControllerSettings } from "../controller/controller.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import { hasElr, minIsrRecords } from "../metadata/eligible_leaders.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { memberNumber } from "../../core/config/member_config.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { LeadershipListener, LedLog } from "../quorum/metadata_quorum.ts";
import type { Predecessor } from "../raft/raft_voter.ts";
import { withDynamicConfigs } from "../store/served_topics.ts";
import { afterwards } from "../store/store_start.ts";
import type { RewoundMark } from "../metadata/rewound.ts";
import { skipAhead } from "../metadata/rewound.ts";

export interface ControllerRoleOptions {
  readonly clusterId: string;
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly settings: ControllerSettings;
  /** Null if this process has no broker role. */
  readonly ownBrokerId: number | null;
  /** The bootstrap records of a new cluster. */
  readonly firstRecords: () => readonly MetadataRecord[];
  readonly rewound: RewoundMark;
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

  constructor(options: ControllerRoleOptions) {
    this.#options = options;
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
    else if (this.#options.rewound.isSet) this.#skipAhead(log);
    const configOf = (image: MetadataImage) => this.configOf(image);
    this.#active = new Controller({ ...this.#options, metadata: log, configOf });
    this.#active.start();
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

  /** Bootstraps a cluster that has no metadata yet. */
  #bootstrap(log: LedLog): void {
    const { config, firstRecords } = this.#options;
    const records = [...firstRecords()];
    const image = afterwards(log.latest, records);
    if (hasElr(image)) records.push(...minIsrRecords(image, config));
    this.#logFailure(log.append(records));
  }

  #skipAhead(log: LedLog): void {
    const appended = Promise.all(skipAhead(log.latest).map((records) => log.append(records)));
    this.#logFailure(appended.then(() => this.#options.rewound.clear()));
  }

  #logFailure(appended: Promise<unknown>): void {
    appended.catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      this.#options.logger.warn("the initial metadata was not written", { reason: error.message });
    });
  }
}
