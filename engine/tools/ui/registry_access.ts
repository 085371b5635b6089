import type { Principal } from "../../core/model/principal.ts";
import { within } from "../../io/async/wait.ts";
import type { Broker } from "../../server/kafka/broker.ts";
import { httpTransport } from "../client/registry/http_transport.ts";
import { RegistryClient } from "../client/registry/registry_client.ts";
import type { RegistrySettings } from "../client/registry/registry_settings.ts";
import { SchemaCache } from "../client/registry/schema_sources.ts";
import { RegistryClientError } from "../client/registry/transport.ts";
import type { RegistryTransport } from "../client/registry/transport.ts";

const RESPONSE_MS_MAX = 10_000;

export interface UserRegistry {
  readonly client: RegistryClient;
  /** An external registry sees one login for all users, so the web UI applies the subject ACLs itself. */
  readonly isExternal: boolean;
  /** Until when the registry counts as slow. All requests share it, because one view takes several. */
  readonly slow: { untilMs: number };
}

/** The schema registry of the web UI: the external one if there is one, or else the broker's own. */
export class RegistryAccess {
  readonly #broker: Broker;
  readonly #parsed = new SchemaCache();
  readonly #slow = { untilMs: -Infinity };
  readonly #external: RegistryClient | null;

  constructor(broker: Broker, external: RegistrySettings | null) {
    this.#broker = broker;
    this.#external = external && new RegistryClient(httpTransport(external, broker.clock), broker.clock, this.#parsed);
  }

  get exists(): boolean {
    return this.#external !== null || this.#broker.registry !== null;
  }

  /** Each request gets its own client of the built-in registry, so no cached response outlives an ACL. */
  forRequest(principal: Principal, host: string): UserRegistry | null {
    if (this.#external !== null) return { client: this.#external, isExternal: true, slow: this.#slow };
    const { clock, registry } = this.#broker;
    if (registry === null) return null;
    const transport: RegistryTransport = (path, query) =>
      within(
        clock,
        RESPONSE_MS_MAX,
        registry.respond({ method: "GET", path, query, body: "" }, { principal, host }),
        () => {
          throw new RegistryClientError("unavailable", "the schema registry does not respond");
        },
      );
    return { client: new RegistryClient(transport, clock, this.#parsed), isExternal: false, slow: this.#slow };
  }
}
