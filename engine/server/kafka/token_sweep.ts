import type { Cancel, Clock } from "../../io/clock.ts";
import type * as DelegationTokens from "../security/delegation_tokens.ts";
import type { Store } from "../../cluster/store/store.ts";

const SWEEP_MS_MAX = 24 * 3_600_000;

/** Removes expired delegation tokens on the node that controls the metadata. Logins check expiry independently. */
export function sweepTokens(store: Pick<Store, "change" | "config" | "controller">, clock: Clock): Cancel {
  if (store.controller !== null || !store.config.isSet("delegation.token.secret.key")) return () => {};
  const tokens = require("../security/delegation_tokens.ts") as typeof DelegationTokens;
  const sweepMs = Math.min(tokens.tokenSettings(store.config)?.sweepMs ?? Infinity, SWEEP_MS_MAX);
  return clock.every(sweepMs, () => {
    void store.change((context) => tokens.planTokenSweep(context, clock.wallMs()));
  });
}
