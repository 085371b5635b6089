import { isAnyHost } from "../../io/net.ts";
import type { EndpointImage } from "../metadata/image.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { parseListener } from "../../core/config/listener.ts";
import { SECURITY_PROTOCOLS } from "../../core/config/listener_security.ts";
import { quorumPlace } from "../../core/config/member_config.ts";

/** The endpoints that this controller advertises. `hostName` replaces a wildcard address. */
export function controllerEndpoints(config: BrokerConfig, hostName = "localhost"): EndpointImage[] {
  const fixed = quorumPlace(config).voters.get(config.nodeId);
  const advertised = config.list("advertised.listeners").map(parseListener);
  const { controllers, security } = config.listeners;
  return controllers.map((listener) => {
    const { name } = listener;
    const { host, port } = fixed ?? advertised.find((each) => each?.name === name) ?? listener;
    const securityProtocol = SECURITY_PROTOCOLS.indexOf(security.get(name)?.protocol ?? "PLAINTEXT");
    return { name, host: isAnyHost(host) ? hostName : host, port, securityProtocol };
  });
}
