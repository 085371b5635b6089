/** What the client ports and the peer port have in common. */
import { parseBrokerConfig } from "../../core/config/broker_config.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import type { ListenerTls as TlsRules } from "../../core/config/listener_security.ts";
import type { HostAndPort } from "../../core/config/member_config.ts";
import type { PeerDemands } from "../../core/config/peer_certificate.ts";
import { UsageError } from "../../core/model/errors.ts";
import { NetError, SYSTEM_BUFFERS } from "../../io/net.ts";
import type { Listener, Net, TlsListening } from "../../io/net.ts";
import type { Connection } from "../../server/net/connection.ts";
import type { ConnectionLimits } from "../../server/net/connection_limits.ts";
import type { Server } from "../../server/net/server.ts";
import type * as ListenerTlses from "../../server/security/listener_tls.ts";

export interface Port extends HostAndPort {
  readonly tls: TlsRules | null;
  /** Absent: no other server connects to it. */
  readonly peerDemands?: PeerDemands;
}

export interface PortLimits {
  /** jute.maxbuffer */
  readonly requestBytesMax: number;
  /** maxClientCnxns and maxCnxns; 0: no limit. */
  readonly connectionsOfAddressMax: number;
  readonly connectionsMax: number;
}

const NO_LIMIT = 2 ** 31 - 1;
const BACKLOG = 4096;

/** A negative `idleMsMax` disables the idle timeout. */
export function connectionLimits(limits: PortLimits, idleMsMax: number): ConnectionLimits {
  const properties = new Map([
    ["socket.request.max.bytes", String(limits.requestBytesMax)],
    ["max.connections.per.ip", String(limits.connectionsOfAddressMax || NO_LIMIT)],
    ["max.connections", String(limits.connectionsMax || NO_LIMIT)],
    ["connections.max.idle.ms", String(idleMsMax)],
  ]);
  return parseBrokerConfig(properties).config!;
}

type Listening = Pick<Server<Connection>, "clock" | "listen" | "logger">;

/** Returns the bound address. Throws UsageError. */
export function listenOn(server: Listening, listener: string, { host, peerDemands, port, tls }: Port): HostAndPort {
  const place = { host, port, withIpv6: true, buffers: SYSTEM_BUFFERS, backlog: BACKLOG };
  const options = tls === null ? place : { ...place, tls: openTls(server, listener, tls, peerDemands) };
  return { host, port: explained(place, () => server.listen(listener, options)).port };
}

/** Throws UsageError unless the address is free. */
export function checkPort(net: Net, { host, port }: HostAndPort): void {
  const options = { host, port, buffers: SYSTEM_BUFFERS, accept: () => null };
  explained(options, () => net.listen(options)).stop();
}

function explained({ host, port }: HostAndPort, listen: () => Listener): Listener {
  try {
    return listen();
  } catch (cause) {
    if (!(cause instanceof NetError)) throw cause;
    const problem =
      cause.code === "EADDRINUSE"
        ? "is in use: stop what listens there, or choose another port"
        : `cannot be listened on (${cause.code}): choose an address of this machine`;
    throw new UsageError(`${formatHostAndPort(host, port)} ${problem}`, { cause });
  }
}

function openTls(
  { clock, logger }: Listening,
  listener: string,
  started: TlsRules,
  peerDemands?: PeerDemands,
): TlsListening {
  const { ListenerTls } = require("../../server/security/listener_tls.ts") as typeof ListenerTlses;
  return new ListenerTls({ clock, logger, listener, started, peerDemands, rulesNow: () => started });
}
