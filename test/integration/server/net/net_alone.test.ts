/** The event loop sends a large cached response itself if it serves no other client. Otherwise a thread sends it. */
import { afterAll, beforeAll, describe, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Socket as BunSocket } from "bun";
import { loadNative } from "../../../../native/native.ts";
import { DescriptorPool } from "../../../../engine/io/system/disk_descriptors.ts";
import { NodeDisk } from "../../../../engine/io/system/disk_node.ts";
import type { Listener } from "../../../../engine/io/net.ts";
import { SystemNet } from "../../../../engine/io/runtime/net_system.ts";
import { Outbox } from "../../../../engine/io/reactor/outbox.ts";
import { until } from "../../../support/broker/harness.ts";

const RESPONSE_BYTES = 1024 * 1024;
const native = loadNative();
const folder = mkdtempSync(join(tmpdir(), "millrace-alone-"));
let listener: Listener;
const clients: Client[] = [];

class Client {
  received = 0;
  #socket!: BunSocket;

  async connect(port: number): Promise<this> {
    const data = (_: BunSocket, bytes: Uint8Array): void => void (this.received += bytes.length);
    this.#socket = await Bun.connect({ hostname: "127.0.0.1", port, socket: { data } });
    return this;
  }

  /** Sends `count` requests, one at a time. Returns whether the event loop or a thread sent each response. */
  async ask(count: number): Promise<string[]> {
    using starts = spyOn(Outbox.prototype, "start");
    for (let asked = 0; asked < count; asked++) {
      const end = this.received + RESPONSE_BYTES;
      this.#socket.write("?");
      await until(() => this.received >= end, "the response has come");
    }
    return starts.mock.calls.map(([pool]) => (pool.shard.isThread ? "thread" : "loop"));
  }

  close(): void {
    this.#socket.terminate();
  }
}

beforeAll(async () => {
  const file = new NodeDisk({ native, descriptors: new DescriptorPool(16), readOnly: false }).file(
    join(folder, "data"),
  );
  file.create();
  file.write([new Uint8Array(RESPONSE_BYTES)], 0);
  const net = new SystemNet(native, { mode: "load", processors: 2 });
  listener = net.listen({
    host: "127.0.0.1",
    port: 0,
    buffers: { sendBytes: 262_144, receiveBytes: -1, isSendGrowing: true },
    accept: (socket) => ({
      onData: () => void socket.sendFile(new Uint8Array(0), 0, file, 0, RESPONSE_BYTES),
      onWritable() {},
      onEnd: () => socket.close(),
      onClose() {},
    }),
  });
  for (let index = 0; index < 2; index++) clients.push(await new Client().connect(listener.port));
});

afterAll(() => {
  for (const client of clients) client.close();
  listener.stop();
  rmSync(folder, { recursive: true });
});

describe.skipIf(!native.capabilities.threads)("a large response from memory, on two processors", () => {
  test("goes by the event loop while nobody else is served", async () => {
    expect((await clients[0]!.ask(40)).slice(-5)).toEqual(Array.from({ length: 5 }, () => "loop"));
  });

  test("goes by a thread while others ask now and then, too", async () => {
    const senders: string[] = [];
    for (let round = 0; round < 5; round++) senders.push(...(await clients[1]!.ask(1)), ...(await clients[0]!.ask(16)));
    expect(senders).toEqual(Array.from({ length: 85 }, () => "thread"));
  });
});
