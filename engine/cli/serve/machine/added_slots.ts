/**
 * Checks all brokers that a higher count adds, before the first of them joins. Otherwise a single node would become a
 * cluster, with some of the brokers, and then fail to start.
 */
import { lstatSync } from "node:fs";
import { dirname } from "node:path";
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import { firstBrokersOf } from "../../../cluster/metadata/plans/machines.ts";
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { formatHostAndPort } from "../../../core/config/listener.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { Disk } from "../../../io/disk.ts";
import { SYSTEM_BUFFERS } from "../../../io/net.ts";
import type { Listener, Net } from "../../../io/net.ts";
import { isInside, realPathOf } from "../../../io/system/local_paths.ts";
import { nodeListener } from "../../../node/member_state.ts";
import { Broker } from "../../../server/kafka/broker.ts";
import { ANY_NODE, inspectDirectory } from "../../../storage/directory/directory_state.ts";
import { DIRECTORY_SETTINGS_DEFAULTS } from "../../../storage/directory/directory_upkeep.ts";
import { bytesText } from "../../../tools/shell/units.ts";

/** Throws UsageError or DataDirectoryError. `others` are the directories of the machine's other brokers. */
export function checkNewDirectory(disk: Disk, dir: string, others: readonly string[]): void {
  let nearest = dir;
  while (!isEntry(nearest)) nearest = dirname(nearest);
  if (!disk.isDirectory(nearest)) throw new UsageError(`${nearest} is no directory: mount its disk, or remove it`);
  if (!disk.isWritable(nearest)) throw new UsageError(`${nearest} cannot be written to: check its owner and mount`);
  const { freeBytesFloor } = DIRECTORY_SETTINGS_DEFAULTS;
  if (disk.freeBytes(nearest) < freeBytesFloor) {
    throw new UsageError(
      `${nearest} has less than ${bytesText(freeBytesFloor)} free, and could take no records: make room first`,
    );
  }
  const real = realPathOf(dir);
  const twin = others.find((other) => isInside(realPathOf(other), real));
  if (twin !== undefined) throw new UsageError(`${dir} leads to ${twin}: give each broker a directory of its own`);
  if (nearest === dir) inspectDirectory(disk, dir, ANY_NODE);
}

/** Also true for a link that leads nowhere. */
function isEntry(path: string): boolean {
  try {
    return lstatSync(path) !== undefined;
  } catch {
    return false;
  }
}

/**
 * False if the cluster knows a further broker at this address, whose disk is then missing. Throws UsageError if the
 * address is that of another node.
 */
export function isNewBroker(image: MetadataImage, config: BrokerConfig): boolean {
  const bound = nodeListener(config);
  const { host, port } = config.listeners.advertised.get(bound.name) ?? bound;
  const known = image.brokers
    .values()
    .find(({ endpoints }) => endpoints.some((each) => each.host === host && each.port === port));
  if (known === undefined) return true;
  if (firstBrokersOf(image.brokers).has(known.id)) return false;
  const address = formatHostAndPort(host, port);
  throw new UsageError(`${address} is the address of node ${known.id}: set another machine.port.step`);
}

/** Keeps a broker's ports from others, such as the first broker's controller, until it starts. Throws UsageError. */
export function holdPorts(net: Net, { listeners }: BrokerConfig): Listener[] {
  Broker.checkAddresses(net, listeners);
  return listeners.listeners.map(({ host, port }) =>
    net.listen({ host, port, buffers: SYSTEM_BUFFERS, accept: () => null }),
  );
}
