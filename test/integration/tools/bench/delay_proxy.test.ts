import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { buffer } from "node:stream/consumers";
import { startDelayProxy } from "../../../../engine/io/system/delay_proxy.ts";
import { freePort } from "../../../support/programs/process.ts";
import { until } from "../../../support/programs/until.ts";

test("the delay proxy forwards more than it may queue, in order, and then the end of the stream", async () => {
  const route = { from: freePort(), to: freePort() };
  const echo = createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket)).listen(route.to, "127.0.0.1");
  await once(echo, "listening");
  const proxy = await startDelayProxy([route], 200);
  try {
    const sent = randomBytes(40 * 2 ** 20);
    const received = await buffer(connect(route.from, "127.0.0.1").end(sent));
    expect(received.equals(sent)).toBe(true);
  } finally {
    await proxy.stop();
    echo.close();
  }
});

test.skipIf(process.platform !== "linux")(
  "the delay proxy connects from its host, and takes a new round trip",
  async () => {
    const route = { from: freePort(), to: freePort() };
    const sources: (string | undefined)[] = [];
    const server = createServer((socket) =>
      socket.on("data", () => sources.push(socket.remoteAddress)).on("error", () => {}),
    );
    await once(server.listen(route.to, "127.0.0.1"), "listening");
    const proxy = await startDelayProxy([route], 3_600_000, "127.0.0.2");
    try {
      proxy.setRoundTrip(0);
      // A connection can overtake the change.
      await until("bytes pass", () => {
        connect(route.from, "127.0.0.2")
          .on("error", () => {})
          .end("x");
        return sources.length > 0;
      });
      expect(sources[0]).toBe("127.0.0.2");
    } finally {
      await proxy.stop();
      server.close();
    }
  },
);

test("the delay proxy fails to start on a port that is in use", async () => {
  using taken = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  await expect(startDelayProxy([{ from: taken.port, to: freePort() }], 2)).rejects.toThrow();
});
