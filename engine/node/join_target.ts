import { METADATA_TOPIC_ID } from "../core/base/uuid.ts";
import { Client } from "../cluster/client/client.ts";
import type { ClientSecurity } from "../cluster/client/client_security.ts";
import { ConnectionClosed, ConnectionLost, HostUnknown } from "../cluster/client/connection_lost.ts";
import { refuseError } from "../cluster/client/coordinators.ts";
import { isRefusedByTls } from "../cluster/client/peer_security.ts";
import { SystemClock, pause } from "../io/clock.ts";
import type { Logger } from "../io/logger.ts";
import { CertificateRefused } from "../io/tls_side.ts";
import { Operation, includesOperation } from "../core/model/acl.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { UsageError } from "../core/model/errors.ts";
import { formatHostAndPort, isLoopback, parseListener } from "../core/config/listener.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import { OPENING_LISTENER } from "../core/model/opening.ts";
import { describeClusterRequest, describeClusterResponse } from "../core/wire/api/60_describe_cluster.ts";
import { addRaftVoterRequest, addRaftVoterResponse } from "../core/wire/api/80_add_raft_voter.ts";
import { describeQuorum, isTransient } from "../cluster/client/described_quorum.ts";
import type { DescribedQuorum } from "../cluster/client/described_quorum.ts";
import { speaksOtherProtocol } from "./join_mismatch.ts";

export interface FoundCluster extends DescribedQuorum {
  readonly brokers: readonly (HostAndPort & { readonly brokerId: number; readonly isFenced: boolean })[];
  /** The controllers that are reachable from this host. */
  readonly controllers: readonly HostAndPort[];
}

const RESPONSE_MS_MAX = 10_000;
const RETRY_MS = 50;
const CLOSED_RETRY_MS = 500;
/** A node closes its connections once when it becomes a cluster member. Repeated closes suggest TLS or SASL. */
const CLOSINGS_MAX = 5;

/**
 * JoinTarget: a client for the broker that `--join` names, using this node's inter-broker credentials.
 *
 * Errors: ConnectionLost if a retry may help, otherwise UsageError or KafkaError.
 */
export class JoinTarget {
  /** The address as shown in messages. */
  readonly name: string;
  readonly #address: HostAndPort;
  readonly #security: ClientSecurity;
  /** In a row. A listener with SASL responds to ApiVersions, and closes at the next request. */
  #closingsAfterGreeting = 0;

  constructor(address: HostAndPort, security: ClientSecurity) {
    this.name = formatHostAndPort(address.host, address.port);
    this.#address = address;
    this.#security = security;
  }

  async ask<Result>(work: (client: Client) => Promise<Result>, responseMsMax = RESPONSE_MS_MAX): Promise<Result> {
    const options = { clientId: "millrace-join", clock: new SystemClock(), answerMsMax: responseMsMax };
    const client = await Client.connect({ ...this.#address, ...options, ...this.#security });
    try {
      const result = await work(client);
      this.#closingsAfterGreeting = 0;
      return result;
    } catch (error) {
      if (error instanceof ConnectionClosed) this.#closingsAfterGreeting++;
      throw error;
    } finally {
      client.close();
    }
  }

  /** Also checks that this node has the permissions of a cluster member. */
  describe(responseMsMax?: number): Promise<FoundCluster> {
    return this.ask(async (client) => {
      const about = await client.call(
        { request: describeClusterRequest, response: describeClusterResponse },
        { includeClusterAuthorizedOperations: true, includeFencedBrokers: true },
      );
      if (about.errorCode === ErrorCode.MISMATCHED_ENDPOINT_TYPE) {
        throw new UsageError(`--join ${this.name} is the port of a controller: give the one for clients`);
      }
      refuseError(about.errorCode, `--join ${this.name}`, about.errorMessage);
      if (!includesOperation(about.clusterAuthorizedOperations, Operation.CLUSTER_ACTION)) {
        throw this.#denied("Describe and ClusterAction");
      }
      const quorum = await describeQuorum({ any: client.call.bind(client) });
      const controllers = quorum.voters
        .flatMap(({ endpoints }) => parseListener(endpoints[0] ?? "") ?? [])
        .filter(({ host }) => isLoopback(this.#address.host) || !isLoopback(host));
      return { ...quorum, brokers: about.brokers, controllers };
    }, responseMsMax);
  }

  /** Resolves if the cluster accepts new nodes. For a single node, requests its restart as a member and rejects. */
  async open(found: FoundCluster, sparedPort: number): Promise<void> {
    const { brokers, clusterId, controllers, leaderId, voters } = found;
    if (voters.length === 1 && brokers.every(({ brokerId }) => brokerId === leaderId)) {
      const listeners = [{ name: OPENING_LISTENER, host: this.#address.host, port: sparedPort }];
      // Any directory will do: a cluster that is open refuses to add its leader once more.
      const voter = { voterId: leaderId, voterDirectoryId: METADATA_TOPIC_ID, listeners };
      const { errorCode, errorMessage } = await this.ask((client) =>
        client.call(
          { request: addRaftVoterRequest, response: addRaftVoterResponse },
          { ...voter, clusterId, timeoutMs: RESPONSE_MS_MAX },
        ),
      );
      if (errorCode === ErrorCode.NONE) throw new ConnectionLost("it is restarting as a cluster member");
      if (errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) throw this.#denied("Alter");
      if (errorCode === ErrorCode.INVALID_CONFIG) {
        throw new UsageError(`--join ${this.name}: that node cannot accept other nodes: ${errorMessage}`);
      }
    }
    if (controllers.length > 0) return;
    // Another new node may have opened it since it was described.
    if ((await this.describe()).controllers.length > 0) throw new ConnectionLost("it has just changed");
    const advice = "run `millrace serve` of this release there, with a --host that this machine reaches";
    throw new UsageError(`--join ${this.name}: no controller can be reached from here: ${advice}`);
  }

  /** Retries `work` on transient errors, because the other node may be starting too. */
  async patiently<Result>(waitMsMax: number, logger: Logger, work: () => Promise<Result>): Promise<Result> {
    const clock = new SystemClock();
    const untilMs = clock.monotonicMs() + waitMsMax;
    for (let turn = 0, closings = 0; ; turn++) {
      try {
        return await work();
      } catch (error) {
        if (!isTransient(error)) throw error;
        // A connection that is closed during its TLS handshake looks like a refusal.
        closings = isRefusedByTls(error) || error instanceof ConnectionClosed ? closings + 1 : 0;
        const advice = closings < CLOSINGS_MAX ? "" : this.#securityAdvice(error);
        const text = `--join ${this.name}: ${error.message}${advice}`;
        const isFinal = error instanceof HostUnknown || clock.monotonicMs() > untilMs;
        if (isFinal || (closings > 0 && closings % CLOSINGS_MAX === 0 && (await this.#isMismatch(error)))) {
          throw new UsageError(text, { cause: error });
        }
        if (turn === 0) logger.info("waiting for the cluster", { address: this.name, reason: error.message });
        if (closings === CLOSINGS_MAX) logger.warn("waiting for a node behind that port", { reason: text });
        await pause(closings < CLOSINGS_MAX ? RETRY_MS : CLOSED_RETRY_MS);
      }
    }
  }

  /** Needs a response as evidence, because a proxy closes connections for as long as no node is behind it. */
  async #isMismatch(error: Error): Promise<boolean> {
    if (this.#closingsAfterGreeting >= CLOSINGS_MAX || error.cause instanceof CertificateRefused) return true;
    return speaksOtherProtocol(this.#address, this.#security);
  }

  #securityAdvice(error: Error): string {
    return isRefusedByTls(error)
      ? " (this node connects as it does between brokers, so the port must be that listener's)"
      : ": it may require TLS or SASL: give a --config like that node's";
  }

  #denied(permissions: string): UsageError {
    const advice = "name it in super.users there";
    return new UsageError(`the node's user needs ${permissions} on the cluster at ${this.name}: ${advice}`);
  }
}
