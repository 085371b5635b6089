import type { Cluster } from "../../cluster/client/cluster.ts";
import { advertisedListener, formatHostAndPort } from "../../core/config/listener.ts";
import { interBrokerListener } from "../../core/config/member_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { describeConfigsRequest, describeConfigsResponse } from "../../core/wire/api/32_describe_configs.ts";
import { within } from "../../io/async/wait.ts";
import { SystemClock } from "../../io/clock.ts";

const RESPONSE_MS_MAX = 5_000;
/** Kafka's number for brokers among the kinds of config resources. */
const BROKER_RESOURCE = 4;
const LISTENER_CONFIGS = [
  "listeners",
  "advertised.listeners",
  "inter.broker.listener.name",
  "security.inter.broker.protocol",
];

/** For advice that can do without them: null if the broker refuses or does not respond. */
export function brokerConfigs(
  cluster: Cluster,
  brokerId: number,
  names: readonly string[],
): Promise<ReadonlyMap<string, string | null> | null> {
  const resources = [{ resourceType: BROKER_RESOURCE, resourceName: String(brokerId), configurationKeys: names }];
  const asked = cluster
    .broker(brokerId)
    .then((client) =>
      client.call({ request: describeConfigsRequest, response: describeConfigsResponse }, { resources }),
    )
    .then(({ results: [result] }) =>
      result?.errorCode === ErrorCode.NONE ? new Map(result.configs.map(({ name, value }) => [name, value])) : null,
    )
    .catch(() => null);
  return within(new SystemClock(), RESPONSE_MS_MAX, asked, () => null);
}

/** Metadata shows only the listener that the client uses. Null: the broker's configs do not tell. */
export async function interBrokerAddress(cluster: Cluster, brokerId: number): Promise<string | null> {
  const values = await brokerConfigs(cluster, brokerId, LISTENER_CONFIGS);
  const config = { effectiveText: (name: string) => values?.get(name) ?? null };
  const listener = advertisedListener(config, interBrokerListener(config));
  return listener === null || listener.port === 0 ? null : formatHostAndPort(listener.host, listener.port);
}
