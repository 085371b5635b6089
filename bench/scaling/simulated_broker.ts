import type { Client } from "../../engine/cluster/client/client.ts";
import { KNOWN_FEATURES } from "../../engine/cluster/metadata/known_features.ts";
import {
  brokerRegistrationRequest,
  brokerRegistrationResponse,
} from "../../engine/core/wire/api/62_broker_registration.ts";
import { brokerHeartbeatRequest, brokerHeartbeatResponse } from "../../engine/core/wire/api/63_broker_heartbeat.ts";
import { SystemRandom } from "../../engine/io/random.ts";
import { CLUSTER_ID } from "../../test/support/node/nodes.ts";
import { connect } from "../load/many_partitions.ts";

const HEARTBEAT_MS = 2_000;
const REGISTRATION = { request: brokerRegistrationRequest, response: brokerRegistrationResponse };
const HEARTBEAT = { request: brokerHeartbeatRequest, response: brokerHeartbeatResponse };
const random = new SystemRandom();

/** Accepts connections, so that only the session timeout tells the controller of a death. */
const listener = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });

/** A broker that only registers and sends heartbeats. It neither fetches the metadata nor rejoins an ISR. */
export class SimulatedBroker {
  readonly id: number;
  readonly #directoryId = random.uuid();
  #client: Client | null = null;

  constructor(id: number) {
    this.id = id;
  }

  /** Resolves when the broker is unfenced. */
  async start(controllerPort: number): Promise<void> {
    const client = (this.#client = await connect(controllerPort));
    const { brokerEpoch, errorCode } = await client.call(REGISTRATION, {
      brokerId: this.id,
      clusterId: CLUSTER_ID,
      incarnationId: random.uuid(),
      listeners: [{ name: "PLAINTEXT", host: "127.0.0.1", port: listener.port, securityProtocol: 0 }],
      features: KNOWN_FEATURES,
      rack: null,
      logDirs: [this.#directoryId],
    });
    if (errorCode !== 0) throw new Error(`broker ${this.id} cannot register: error code ${errorCode}`);
    const heartbeat = {
      brokerId: this.id,
      brokerEpoch,
      currentMetadataOffset: 2 ** 40,
      wantFence: false,
      wantShutDown: false,
    };
    const beat = () => client.call(HEARTBEAT, heartbeat);
    while ((await beat()).isFenced) await Bun.sleep(HEARTBEAT_MS);
    void this.#live(client, beat);
  }

  die(): void {
    this.#client = null;
  }

  async #live(client: Client, beat: () => Promise<unknown>): Promise<void> {
    // Real brokers do not send their heartbeats at the same moment.
    await Bun.sleep(random.below(HEARTBEAT_MS));
    for (; this.#client === client; await Bun.sleep(HEARTBEAT_MS)) await beat().catch(() => {});
    client.close();
  }
}
