/** Checks in a subprocess that the reactor leaks no threads, descriptors or ports. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { loadNative } from "../../../native/native.ts";

const from = (path: string) => JSON.stringify(join(import.meta.dir, "../../..", path));

const PRELUDE = `
  import { readdirSync } from "node:fs";
  import { SystemNet } from ${from("engine/io/runtime/net_system.ts")};
  import { loadNative } from ${from("native/native.ts")};
  import { threadsNamed } from ${from("test/support/native/threads.ts")};
  const descriptors = () => readdirSync("/proc/self/fd").length;
  const until = async (isSo) => { while (!isSo()) await Bun.sleep(5); };
  const listen = (port = 0) => new SystemNet(loadNative(), { mode: "threads" }).listen({
    host: "127.0.0.1", port, buffers: { sendBytes: -1, receiveBytes: -1 },
    accept: (socket) => ({
      onData: (bytes) => socket.write(bytes, 0, bytes.length), onWritable() {}, onEnd: () => socket.close(), onClose() {},
    }),
  });
  const echo = ({ port }) => new Promise((close) => Bun.connect({
    hostname: "127.0.0.1", port, socket: { open: (peer) => peer.write("x"), data: (peer) => peer.end(), close },
  }));
`;

function run(script: string): string {
  const { exitCode, stderr, stdout } = Bun.spawnSync([process.execPath, "-e", PRELUDE + script], { timeout: 30_000 });
  expect([exitCode, stderr.toString()]).toEqual([0, ""]);
  return stdout.toString().trim();
}

const withThreads = test.skipIf(!loadNative().capabilities.threads);

withThreads(
  "threads end with the last connection, descriptors with the last listener, and the process by itself",
  () => {
    expect(
      run(`
    const counts = [];
    for (let life = 0; life < 4; life++) {
      const listener = listen();
      await echo(listener);
      await until(() => threadsNamed("network").length > 0);
      if (life === 0) await until(() => threadsNamed("network").length === 0);
      listener.stop();
      await until(() => threadsNamed("network").length === 0);
      await Bun.sleep(0);
      counts.push(descriptors());
    }
    await until(() => descriptors() <= counts[0]);
    console.log("nothing left");
  `),
    ).toBe("nothing left");
  },
);

withThreads("a port is free as soon as its listener has stopped", () => {
  expect(
    run(`
    const first = listen();
    first.stop();
    const second = listen(first.port);
    await echo(second);
    second.stop();
    console.log("served");
  `),
  ).toBe("served");
});

withThreads("a Worker that is terminated while it listens leaves its port free", () => {
  expect(
    run(`
    const source = ${JSON.stringify(`${PRELUDE} postMessage(listen().port);`)};
    const worker = new Worker(URL.createObjectURL(new Blob([source])));
    const port = await new Promise((resolve) => (worker.onmessage = ({ data }) => resolve(data)));
    await echo({ port });
    worker.terminate();
    await until(() => { try { return listen(port).stop() ?? true; } catch { return false; } });
    console.log("free");
  `),
  ).toBe("free");
});
