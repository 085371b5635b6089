import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import type { MutationQuota, NodeCall, Quotas } from "../call.ts";
import { ClientQuotas } from "./client_quotas.ts";
import type { QuotaEnvironment } from "./client_quotas.ts";

/**
 * Enforces topic mutation quotas on a controller. Brokers enforce all other quotas and apply the throttle delay, so the
 * controller keeps reading requests.
 *
 * Owner: the controller's listener. Errors: none.
 */
export class MutationQuotas implements Quotas {
  readonly #all: ClientQuotas;
  readonly #image: () => MetadataImage;

  constructor(environment: QuotaEnvironment, image: () => MetadataImage) {
    this.#all = new ClientQuotas(environment);
    this.#image = image;
  }

  mutationsOf(call: NodeCall): MutationQuota | null {
    this.#all.follow(this.#image());
    return this.#all.mutationsOf(call);
  }

  charge(): number {
    return 0;
  }

  chargeFetched(): number {
    return 0;
  }

  chargeAcquired(): number {
    return 0;
  }

  fetchBytesMax(): number {
    return Infinity;
  }

  worked(): void {}
}
