/** The broker configs of rebalancing and draining. */
import { define } from "./broker_config_definition.ts";
import { atLeast } from "./config_definition.ts";

/** KIP-1066. Millrace cordons only whole brokers, and only through the dynamic config. */
export const CORDON_CONFIG = "cordoned.log.dirs";
export const CORDON_ALL = "*";

export const THROTTLE_CONFIG = "follower.replication.throttled.rate";
/** Stands beside a throttle that a rebalance has set, and not an operator. */
export const THROTTLE_MARK_CONFIG = "replica.rebalance.throttled";

/** The default throttle, in bytes per second and broker: under half of a gigabit link. */
export const REBALANCE_RATE = 50 * 2 ** 20;

export function cordonsBroker(name: string, text: string | null | undefined): boolean {
  return name === CORDON_CONFIG && text?.trim() === CORDON_ALL;
}

export const REBALANCE_CONFIGS = [
  define(
    "auto.replica.rebalance.enable",
    "boolean",
    "false",
    "Millrace only: move replicas to brokers that are added.",
  ),
  define(
    "auto.replica.rebalance.delay.ms",
    "long",
    "60000",
    "Millrace only: how long all brokers must be in service before an automatic rebalance.",
    { check: atLeast(0) },
  ),
  define(
    "auto.replica.rebalance.throttle",
    "long",
    String(REBALANCE_RATE),
    "Millrace only: the bytes per second that each broker copies at first in an automatic rebalance.",
    { check: atLeast(1) },
  ),
] as const;
