/**
 * The dynamic configs that hold for one broker. A further broker of a machine also has those of its first broker, so
 * that what was set for a single node holds for all of its partitions, wherever `--brokers` moves them.
 */
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { CORDON_CONFIG, THROTTLE_CONFIG, THROTTLE_MARK_CONFIG } from "../../../core/config/rebalance_config.ts";
import { ConfigResourceType } from "../image.ts";
import type { MetadataImage } from "../image.ts";
import { firstBrokersOf } from "../plans/machines.ts";
import { clusterWideConfigs } from "./topic_configs.ts";

type Texts = ReadonlyMap<string, string>;

/** These describe one process, and not the service. */
const NOT_INHERITED: ReadonlySet<string> = new Set([
  "listeners",
  "advertised.listeners",
  CORDON_CONFIG,
  THROTTLE_MARK_CONFIG,
]);

/** By the first broker's values. A BrokerConfig is built anew unless it gets the same map again. */
const MERGED = new WeakMap<Texts, { readonly own: Texts; readonly merged: Texts }>();

export function withDynamicConfigs(config: BrokerConfig, image: MetadataImage): BrokerConfig {
  const forAll = clusterWideConfigs(image);
  const own = inheriting(image, config.nodeId, config.number("machine.first.node.id"));
  return forAll.size === 0 && own.size === 0 ? config : config.withDynamic(forAll, own);
}

/** The broker resources that `withDynamicConfigs` reads. */
export function configResourcesOf(config: BrokerConfig): string[] {
  return ["", ...[config.nodeId, config.number("machine.first.node.id")].filter((id) => id >= 0).map(String)];
}

/** For a controller, which knows a broker's machine only by its registration. */
export function configsOfBroker(image: MetadataImage, brokerId: number): Texts {
  return inheriting(image, brokerId, firstBrokersOf(image.brokers).get(brokerId) ?? -1);
}

function inheriting(image: MetadataImage, brokerId: number, firstId: number): Texts {
  const own = image.configs(ConfigResourceType.BROKER, String(brokerId));
  const ofFirst = firstId < 0 ? null : image.configs(ConfigResourceType.BROKER, String(firstId));
  if (ofFirst === null || ofFirst.size === 0) return own;
  const known = MERGED.get(ofFirst);
  if (known?.own === own) return known.merged;
  // A marked throttle is that of a rebalance, which sets one for each broker that needs it.
  const isInherited = (name: string): boolean =>
    !NOT_INHERITED.has(name) && !(name === THROTTLE_CONFIG && ofFirst.has(THROTTLE_MARK_CONFIG));
  const merged = new Map([...[...ofFirst].filter(([name]) => isInherited(name)), ...own]);
  MERGED.set(ofFirst, { own, merged });
  return merged;
}
