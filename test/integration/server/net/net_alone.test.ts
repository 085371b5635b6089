/** Who sends a large answer from memory: the event loop while it has nobody else to serve, else a thread. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Socket as BunSocket } from "bun";
import { loadNative } from "../../../../native/native.ts";
import type { DiskFile } from "../../../../engine/io/disk.ts";
import { DescriptorPool } from "../../../../engine/io/system/disk_descriptors.ts";
import { NodeDisk } from "../../../../engine/io/system/disk_node.ts";
import type { FileSend, Listener, Socket } from "../../../../engine/io/net.ts";
import { SystemNet } from "../../../../engine/io/bun/net_system.ts";
import { until } from "../../../support/broker/harness.ts";

const ANSWER_BYTES = 1024 * 1024;
const NOTHING = new Uint8Array(0);
const native = loadNative();
const folder = mkdtempSync(join(tmpdir(), "millrace-alone-"));
const disk = new NodeDisk({ native, descriptors: new DescriptorPool(16), readOnly: false });
let file: DiskFile;
let listener: Listener;
const clients: Client[] = [];
/** By each connection, in the order in which they came: who sent the answers. */
const senders: string[][] = [];

class Client {
  received = 0;
  #socket!: BunSocket;

  async connect(port: number): Promise<this> {
    const data = (_: BunSocket, bytes: Uint8Array): void => void (this.received += bytes.length);
    this.#socket = await Bun.connect({ hostname: "127.0.0.1", port, socket: { data } });
    return this;
  }

  /** One request after another, each when the answer before it has come. */
  async ask(count: number): Promise<void> {
    for (let asked = 0; asked < count; asked++) {
      const end = this.received + ANSWER_BYTES;
      this.#socket.write("?");
      await until(() => this.received >= end, "the answer has come");
    }
  }

  close(): void {
    this.#socket.terminate();
  }
}

/** As the broker's sender does it: beside the event loop if the socket thinks so, else call by call. */
function answerer(socket: Socket, own: string[]): { onWritable: () => void; answer: () => void } {
  let at = ANSWER_BYTES;
  const goOn = (): void => {
    if (at === ANSWER_BYTES) return;
    const rest = { position: at, length: ANSWER_BYTES - at };
    const send: FileSend = { head: NOTHING, file, tail: NOTHING, isCold: false, readOnBytes: 0, ...rest };
    const beside = socket.sendFileBeside(send);
    own.push(beside === null ? "loop" : "thread");
    if (beside === null) at += Math.max(0, socket.sendFile(NOTHING, 0, file, rest.position, rest.length));
    else void beside.then(() => (at = ANSWER_BYTES));
  };
  return {
    onWritable: goOn,
    answer() {
      at = 0;
      goOn();
    },
  };
}

beforeAll(async () => {
  file = disk.file(join(folder, "data"));
  file.create();
  file.write([new Uint8Array(ANSWER_BYTES)], 0);
  listener = new SystemNet(native).listen({
    host: "127.0.0.1",
    port: 0,
    buffers: { sendBytes: 262_144, receiveBytes: -1, isSendGrowing: true },
    accept(socket) {
      const own: string[] = [];
      senders.push(own);
      const { answer, onWritable } = answerer(socket, own);
      return { missingBytes: 0, isReceiving: false, onData: answer, onWritable, onEnd() {}, onClose() {} };
    },
  });
  for (let index = 0; index < 2; index++) clients.push(await new Client().connect(listener.port));
});

afterAll(() => {
  for (const client of clients) client.close();
  listener.stop();
  rmSync(folder, { recursive: true });
});

describe.skipIf(!native.capabilities.threads)("a large answer from memory", () => {
  test("goes by the event loop while nobody else is served, in one call in the end", async () => {
    await clients[0]!.ask(40);
    expect(senders[0]!.slice(-5)).toEqual(Array.from({ length: 5 }, () => "loop"));
  });

  test("goes by a thread while others ask now and then, too", async () => {
    senders[0]!.length = 0;
    for (let round = 0; round < 5; round++) {
      await clients[1]!.ask(1);
      await clients[0]!.ask(16);
    }
    expect(senders.map((own) => own.filter((who) => who === "loop").length)).toEqual([0, 0]);
    expect(senders.map((own) => own.length)).toEqual([80, 5]);
  });
});
