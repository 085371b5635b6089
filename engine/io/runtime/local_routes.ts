/**
 * Lets a process reach its own machine's listeners where they are bound. Their advertised address may be a gateway's,
 * which need not forward every port, nor anything that comes from inside.
 */
import { isAnyHost } from "../net.ts";
import type * as NetworkAddresses from "../system/network_addresses.ts";

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export interface LocalRoute {
  readonly advertised: Endpoint;
  readonly bound: Endpoint;
}

export interface DialTargets {
  readonly addresses: readonly string[];
  readonly port: number;
}

let routes: readonly LocalRoute[] = [];

/** For all later connections of this process. TLS still verifies the advertised host. */
export function setLocalRoutes(all: readonly LocalRoute[]): void {
  routes = all;
}

/** Where to connect for `wanted`. Rejects like `resolve`, which returns a host's numeric addresses. */
export async function dialTargets(
  wanted: Endpoint,
  resolve: (host: string) => Promise<readonly string[]>,
): Promise<DialTargets> {
  const route = routes.find(({ advertised }) => advertised.host === wanted.host && advertised.port === wanted.port);
  const { host, port } = route?.bound ?? wanted;
  if (route === undefined || !isAnyHost(host)) return { addresses: await resolve(host), port };
  // An address of this machine comes before loopback, because ACLs may name it as the brokers' host.
  const own = (require("../system/network_addresses.ts") as typeof NetworkAddresses).networkAddresses();
  const named = (await resolve(wanted.host).catch(() => [])).filter((address) => own.includes(address));
  const loopback = host === "::" ? ["::1", "127.0.0.1"] : ["127.0.0.1"];
  return { addresses: named.length > 0 ? named : loopback, port };
}
