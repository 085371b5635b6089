import type { Client } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { ControllerImage, MetadataImage } from "../metadata/image.ts";
import { allowsControllerRegistration } from "../metadata/record_versions.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { MetadataQuorum } from "../quorum/metadata_quorum.ts";
import {
  controllerRegistrationRequest,
  controllerRegistrationResponse,
} from "../../core/wire/api/70_controller_registration.ts";
import type { ControllerRole } from "./controller_role.ts";

export interface SelfRegistrationOptions {
  readonly clock: Clock;
  readonly quorum: MetadataQuorum;
  readonly role: ControllerRole;
  /** The registration to publish. */
  readonly self: ControllerImage;
  /** An active controller has committed the registration. */
  readonly registered: () => void;
  /** Rejects with ConnectionLost, including when no leader is known. */
  readonly connectLeader: () => Promise<Client>;
}

/**
 * Registration is retried until the metadata has it, since the active controller may change. The delay is short because
 * a node that disconnects finds the cluster again through the controllers in its metadata.
 */
const RETRY_MS = 100;

/**
 * SelfRegistration: registers this controller's endpoints and supported features once per process (KIP-919), so that no
 * feature is raised to a level that a controller does not support.
 *
 * Owner: the ControllerNode, from `start` to `stop`. Errors: none; failures are retried.
 */
export class SelfRegistration {
  readonly #options: SelfRegistrationOptions;
  #cancel: Cancel = () => {};
  #isRegistering = false;

  constructor(options: SelfRegistrationOptions) {
    this.#options = options;
  }

  start(): void {
    this.#cancel = this.#options.clock.every(RETRY_MS, () => {
      if (this.#isKnown(this.#options.quorum.image)) {
        this.stop();
        this.#options.registered();
      } else if (!this.#isRegistering) void this.#register();
    });
  }

  stop(): void {
    this.#cancel();
  }

  #isKnown({ controllers }: MetadataImage): boolean {
    const { id, incarnationId } = this.#options.self;
    return controllers.get(id)?.incarnationId === incarnationId;
  }

  async #register(): Promise<void> {
    const { connectLeader, quorum, role, self } = this.#options;
    if (!quorum.holder.isDecided || !allowsControllerRegistration(quorum.image.metadataVersion)) return;
    this.#isRegistering = true;
    try {
      if (role.active !== null) return await role.active.registerController(self);
      const client = await connectLeader();
      const { endpoints: listeners, id: controllerId, ...rest } = self;
      await client
        .call(
          { request: controllerRegistrationRequest, response: controllerRegistrationResponse },
          { ...rest, controllerId, listeners },
        )
        .finally(() => client.close());
    } catch (error) {
      if (!(error instanceof KafkaError || error instanceof ConnectionLost)) throw error;
    } finally {
      this.#isRegistering = false;
    }
  }
}
