import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import type { LocalRoute } from "../../../io/runtime/local_routes.ts";
import type { FirstPlace } from "./messages.ts";
import { shifted } from "./slot_properties.ts";

/** From each address that a machine's brokers and controller advertise, to the one that they listen on. */
export function machineRoutes(config: BrokerConfig, place: FirstPlace, slots: readonly number[]): LocalRoute[] {
  const ofBrokers = slots.flatMap((slot) => {
    const listeners = shifted(place.listeners, config, slot);
    return shifted(place.advertised, config, slot).map((advertised) => ({
      advertised,
      bound: listeners.find(({ name }) => name === advertised.name),
    }));
  });
  return [...ofBrokers, { advertised: place.controller, bound: place.controllers[0] }].flatMap(
    ({ advertised, bound }) => (advertised && bound ? { advertised, bound } : []),
  );
}
