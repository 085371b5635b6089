/** A partition that moves to a broker with a shorter default retention loses records at once. */
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { DELETES_NOTHING, TOPIC_CONFIGS } from "../../../core/config/topic_config.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { allBrokers } from "../../../tools/client/brokers.ts";
import { describeBrokerConfigs } from "../../../tools/admin/replicas/remote_balance_admin.ts";

/** Throws UsageError unless these brokers report the same defaults for all topic configs that delete records. */
export async function requireSameRetention(cluster: Cluster, ids: readonly number[]): Promise<void> {
  await allBrokers(cluster); // their addresses
  const names = [...DELETES_NOTHING.keys()].flatMap((name) => TOPIC_CONFIGS.get(name)!.synonyms.map((one) => one.name));
  const described = await Promise.all(ids.map((id) => describeBrokerConfigs(cluster, id, names)));
  for (const name of names) {
    const values = described.map((configs) => configs.find((config) => config.name === name)?.value ?? "not set");
    const odd = values.findIndex((value) => value !== values[0]);
    if (odd < 0) continue;
    const difference = `${name} is ${values[0]} on node ${ids[0]} and ${values[odd]} on node ${ids[odd]}`;
    const command = `millrace configs --alter --entity-type brokers --entity-name ${ids[odd]} --delete-config ${name}`;
    const advice = `give node ${ids[0]} the value that you want for all, and run \`${command}\``;
    throw new UsageError(`${difference}, so a move could delete records: ${advice}`);
  }
}
