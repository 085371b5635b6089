import { expect, test } from "bun:test";
import { connectPeer } from "../../../../engine/cluster/client/peer_security.ts";
import type { Dialer } from "../../../../engine/io/tcp_stream.ts";

test("a peer that closes the connection after the TLS handshake points to the certificate", async () => {
  const dialer: Dialer = {
    connect: async (_host, _port, { onEnd }) => ({
      write: () => queueMicrotask(() => onEnd(null)),
      pendingBytes: 0,
      drained: () => Promise.resolve(),
      close() {},
      reset() {},
    }),
  };
  await expect(
    connectPeer({ host: "127.0.0.1", port: 1, clientId: "node", clusterId: "c" }, { dialer }),
  ).rejects.toThrow("check that it trusts this node's certificate");
});
