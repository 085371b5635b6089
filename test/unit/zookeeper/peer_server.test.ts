import { expect, test } from "bun:test";
import type { ServedQuorum } from "../../../engine/cluster/raft/voters/quorum_table.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import type { ListenOptions, Listener, Socket, SocketHandler } from "../../../engine/io/net.ts";
import { PeerServer } from "../../../engine/zookeeper/server/peer_server.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { SimulatedNet } from "../../support/simulated/net_simulated.ts";

/** Version 0, with correlation id 1 and no client id. */
const API_VERSIONS = Uint8Array.of(0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff);

class WatchedNet extends SimulatedNet {
  handler: SocketHandler | null = null;

  override listen(options: ListenOptions): Listener {
    return super.listen({ ...options, accept: (socket: Socket) => (this.handler = options.accept(socket)) });
  }
}

test("a connection between servers needs no bytes of the requests that it has responded to", () => {
  const net = new WatchedNet();
  const self = { clusterId: "ensemble", nodeId: 1 };
  const server = new PeerServer({
    net,
    clock: new ManualClock(),
    logger: SILENT_LOGGER,
    self,
    quorum: {} as ServedQuorum,
  });
  server.listen({ host: "", port: 1, tls: null });
  const peer = net.connect(1)!;
  for (let count = 0; count < 3; count++) {
    peer.send(API_VERSIONS);
    expect(peer.read().length).toBeGreaterThan(0);
  }
  expect(net.handler!.neededBytes).toBe(0);
});
