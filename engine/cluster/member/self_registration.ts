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
  /** This controller, as the others are to know it. */
  readonly self: ControllerImage;
  /** An active controller has committed the registration. */
  readonly registered: () => void;
  /** Rejects with ConnectionLost; also while nobody is known to lead. */
  readonly connectLeader: () => Promise<Client>;
}

/**
 * Until the metadata says it; the active controller may have changed meanwhile. Soon: who leaves the cluster
 * finds back by the controllers that his metadata names.
 */
const TRY_AGAIN_MS = 100;

/**
 * SelfRegistration: each controller tells the active one where it listens and which features it knows, once
 * in the life of its process (KIP-919): nobody may raise a feature that one of them does not know.
 *
 * Owner: the ControllerNode, from `start` to `stop`. Errors: none; it is tried again.
 */
export class SelfRegistration {
  readonly #options: SelfRegistrationOptions;
  #cancel: Cancel = () => {};
  #isAsking = false;

  constructor(options: SelfRegistrationOptions) {
    this.#options = options;
  }

  start(): void {
    this.#cancel = this.#options.clock.every(TRY_AGAIN_MS, () => {
      if (this.#isKnown(this.#options.quorum.image)) {
        this.stop();
        this.#options.registered();
      } else if (!this.#isAsking) void this.#register();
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
    if (!allowsControllerRegistration(quorum.image.metadataVersion)) return;
    this.#isAsking = true;
    try {
      if (role.active !== null) return await role.active.registerController(self);
      const client = await connectLeader();
      const { endpoints: listeners, id: controllerId, ...rest } = self;
      await client.call(
        { request: controllerRegistrationRequest, response: controllerRegistrationResponse },
        { ...rest, controllerId, listeners },
      );
      client.close();
    } catch (error) {
      if (!(error instanceof KafkaError || error instanceof ConnectionLost)) throw error;
    } finally {
      this.#isAsking = false;
    }
  }
}
