import { assert } from "../../core/base/assert.ts";
import type { Client } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import type { HostAndPort } from "../../core/config/member_config.ts";
import { describeClusterRequest, describeClusterResponse } from "../../core/wire/api/60_describe_cluster.ts";

export interface SameClusterOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly clusterId: string;
  /** The other voters, or the bootstrap controllers if no voters are known yet. */
  readonly others: readonly HostAndPort[];
  /** Rejects with ConnectionLost. */
  readonly connect: (address: HostAndPort) => Promise<Client>;
}

const RETRY_MS = 1_000;
const CONTROLLERS = 2;

/**
 * SameCluster: requests each other controller's cluster id once. Nodes of different clusters never vote for each other,
 * so without this check they would wait forever.
 *
 * Owner: the ControllerNode, from `start` to `stop`. Errors: `failed`, once this node can have no majority.
 */
export class SameCluster {
  readonly #options: SameClusterOptions;
  readonly #failure = Promise.withResolvers<never>();
  #foreignCount = 0;
  readonly #lifetime: Lifetime;

  constructor(options: SameClusterOptions) {
    this.#lifetime = new Lifetime(options.clock);
    this.#options = options;
    this.failed.catch(() => {}); // there may be no other handler
  }

  get failed(): Promise<never> {
    return this.#failure.promise;
  }

  start(): void {
    for (const address of this.#options.others) void this.#checkClusterId(address);
  }

  stop(): void {
    this.#lifetime.stop();
  }

  async #checkClusterId(address: HostAndPort): Promise<void> {
    const { clusterId, connect } = this.#options;
    while (!this.#lifetime.isStopped) {
      try {
        const client = await connect(address);
        const response = await client
          .call(
            { request: describeClusterRequest, response: describeClusterResponse },
            { includeClusterAuthorizedOperations: false, endpointType: CONTROLLERS },
          )
          .finally(() => client.close());
        if (response.errorCode === ErrorCode.NONE && response.clusterId !== clusterId) {
          this.#reportForeign(address, response.clusterId);
        }
        return;
      } catch (error) {
        if (!(error instanceof ConnectionLost || error instanceof KafkaError)) throw error;
        await this.#lifetime.sleep(RETRY_MS);
      }
    }
  }

  #reportForeign({ host, port }: HostAndPort, theirs: string): void {
    const { clusterId, logger, others } = this.#options;
    const address = formatHostAndPort(host, port);
    const who = `the controller at ${address} belongs to another cluster, ${theirs}, than this`;
    const advice = "format a new directory with that id, or correct controller.quorum.*";
    const text = `${who} data directory, ${clusterId}: ${advice}`;
    this.#foreignCount++;
    assert(this.#foreignCount <= others.length, "a foreign controller is counted twice", address);
    const votersLeft = others.length + 1 - this.#foreignCount;
    if (2 * votersLeft > others.length + 1) logger.warn(text);
    else this.#failure.reject(new KafkaError(ErrorCode.INCONSISTENT_CLUSTER_ID, text));
  }
}
