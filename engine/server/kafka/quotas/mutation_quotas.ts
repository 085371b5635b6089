import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import type { MutationQuota, NodeCall, Quotas } from "../call.ts";
import { ClientQuotas } from "./client_quotas.ts";
import type { QuotaEnvironment } from "./client_quotas.ts";

/**
 * MutationQuotas: those that a controller enforces, on changes of topics. Everything else is between a client
 * and its broker, which also does the waiting: a controller goes on to listen.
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
