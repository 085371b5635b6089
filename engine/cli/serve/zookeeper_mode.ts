/** Brokers that were configured to find each other through ZooKeeper must not each become a cluster. */
import { listOf } from "../../core/config/config_providers.ts";
import { UsageError } from "../../core/model/errors.ts";
import { DEFAULT_DIRECTORY, METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import type { HostEnvironment } from "../../tools/images/host_environment.ts";

const ADVICE =
  "for a single broker, remove zookeeper.connect (KAFKA_ZOOKEEPER_CONNECT); for several, replace it with " +
  "process.roles, controller.quorum.voters and a controller listener, or use --join " +
  "(see docs/operate/create-a-cluster.md)";

/** Applies only to a node started without --join. Throws UsageError. */
export function checkZooKeeperMode(
  properties: ReadonlyMap<string, string>,
  host: HostEnvironment,
  warn: (text: string) => void,
): void {
  const first = (...names: string[]): string | undefined => names.flatMap((name) => listOf(properties.get(name)))[0];
  const migration = "zookeeper.metadata.migration.enable";
  if (first(migration)?.toLowerCase() === "true") {
    throw new UsageError(`${migration}: finish the migration to KRaft with Apache Kafka, then remove it`);
  }
  if (first("zookeeper.connect") === undefined) return;
  if (first("controller.quorum.voters", "controller.quorum.bootstrap.servers") !== undefined) return;
  const dir = first("metadata.log.dir", "log.dirs", "log.dir") ?? DEFAULT_DIRECTORY;
  // A metadata log already says which cluster this is, and an upgrade must not stop that cluster.
  if (!host.exists(`${dir}/${METADATA_LOG_DIRECTORY}`)) {
    throw new UsageError(`ZooKeeper mode is not supported: ${ADVICE}`);
  }
  warn(`this node does not find other brokers through ZooKeeper: ${ADVICE}`);
}
