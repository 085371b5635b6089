import { ConfigResourceType } from "../cluster/metadata/image.ts";
import { TREE_VOTERS_CONFIG, znodeVotersOf } from "../cluster/metadata/configs/znode_configs.ts";
import { isPeerError } from "../cluster/raft/peers.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../core/wire/api/44_incremental_alter_configs.ts";
import type { Clock } from "../io/clock.ts";
import type { Logger } from "../io/logger.ts";
import type { ZnodeVoter } from "../zookeeper/quorum/znode_voter.ts";
import type { ControllerNode } from "./controller_node.ts";

const ALTER_CONFIGS = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse };
const SET = 0;
const RETRY_MS = 1_000;

/** VoterPublisher: the leader of the znodes names their voters in the metadata. Errors: none; it retries. */
export class VoterPublisher {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #controller: ControllerNode;
  readonly #voter: ZnodeVoter;
  #nextTryMs = -Infinity;

  constructor(clock: Clock, logger: Logger, controller: ControllerNode, voter: ZnodeVoter) {
    this.#clock = clock;
    this.#logger = logger;
    this.#controller = controller;
    this.#voter = voter;
  }

  look(): void {
    const { image, leaderAddress } = this.#controller.quorum;
    if (!this.#voter.isLeading || leaderAddress === null || this.#clock.monotonicMs() < this.#nextTryMs) return;
    const value = this.#voter.voters.map(({ id }) => id).join();
    if (value === znodeVotersOf(image).join()) return;
    this.#nextTryMs = this.#clock.monotonicMs() + RETRY_MS;
    this.#publish(leaderAddress, value).catch((error: unknown) => {
      if (!isPeerError(error)) throw error;
    });
  }

  async #publish(address: HostAndPort, value: string): Promise<void> {
    const client = await this.#controller.connect(address);
    const configs = [{ name: TREE_VOTERS_CONFIG, configOperation: SET, value }];
    const resources = [{ resourceType: ConfigResourceType.BROKER, resourceName: "", configs }];
    const { responses } = await client
      .call(ALTER_CONFIGS, { resources, validateOnly: false })
      .finally(() => client.close());
    if (responses[0]?.errorCode !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return;
    this.#nextTryMs = Infinity;
    this.#logger.warn(`${TREE_VOTERS_CONFIG} is outdated: add this node's user to super.users`);
  }
}
