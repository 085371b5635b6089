/** The address by which other nodes reach this machine, where no flag or property names it. */
import { createSocket } from "node:dgram";
import { isIP } from "node:net";
import { UsageError } from "../../core/model/errors.ts";
import { isLoopback } from "../../core/config/listener.ts";
import type { HostAndPort } from "../../core/config/member_config.ts";
import { dialTargets } from "../../io/runtime/local_routes.ts";
import { networkAddresses } from "../../io/system/network_addresses.ts";
import { ownAddress } from "./node_start.ts";
import type { NodeStart } from "./node_start.ts";
import { isFree, nodeListener } from "../../node/member_state.ts";

/**
 * The address of a node that comes back: what it is told now, or else what it remembers. A remembered IP
 * address that this machine no longer has gives way to the one on the route to `peers`. Throws UsageError.
 */
export async function returningAddress(
  start: NodeStart,
  remembered: HostAndPort,
  peers: readonly HostAndPort[],
): Promise<HostAndPort> {
  const { host: before } = remembered;
  const isTold = ownAddress(start, { ...remembered, host: "" }).host !== "";
  const hasMoved = !isTold && isIP(before) !== 0 && !isFree(start.net, { host: before, port: 0 });
  if (!hasMoved) return ownAddress(start, remembered);
  const peer = peers.find(({ host }) => host !== before);
  if (peer === undefined) {
    const advice = "name the new one with --host, here and in --join on the other nodes";
    throw new UsageError(`this machine no longer has this node's address ${before}: ${advice}`);
  }
  const host = await hostTowards(start, peer);
  start.logger.warn("this machine has a new address, which the node registers", { before, host });
  return ownAddress(start, { ...remembered, host });
}

/**
 * A secured node that has come over loopback, and was told no host, takes the one that a broker of this
 * machine advertises: clients elsewhere have to reach both.
 */
export async function besideOthers(
  start: NodeStart,
  own: HostAndPort,
  brokers: readonly HostAndPort[],
): Promise<HostAndPort> {
  const { config, net } = start;
  if (!isLoopback(own.host) || !config.listeners.security.has(nodeListener(config).name)) return own;
  const addresses = networkAddresses();
  for (const { host } of brokers) {
    const isHere = (await net.resolve(host)).some((address) => addresses.includes(address));
    if (isHere) return ownAddress(start, { ...own, host });
  }
  return own;
}

/** The address of this machine on the way there. To connect a datagram socket sends nothing. */
export async function hostTowards({ net }: NodeStart, peer: HostAndPort): Promise<string> {
  const { host } = peer;
  const { addresses, port } = await dialTargets(peer, (name) => net.resolve(name));
  const address = addresses.find((each) => !each.includes(":")) ?? addresses[0];
  if (address === undefined) throw new UsageError(`--join: cannot resolve the host ${host}`);
  const socket = createSocket(address.includes(":") ? "udp6" : "udp4");
  try {
    await new Promise<void>((resolve, reject) => {
      socket.once("error", reject);
      socket.connect(port, address, (error?: Error) => (error == null ? resolve() : reject(error)));
    });
    return socket.address().address;
  } catch (error) {
    throw new UsageError(`--join: this machine has no route to ${host}`, { cause: error });
  } finally {
    socket.close();
  }
}
