/** A reader that meets a gap in the page cache is one of cold ranges for as long as the disk has to read on. */
import { expect, test } from "bun:test";
import { Sender } from "../../../../engine/server/net/sender.ts";
import type { DiskFile } from "../../../../engine/io/disk.ts";
import type { FileSend, Socket } from "../../../../engine/io/net.ts";

const MIB = 1024 * 1024;
const FILE_BYTES = 64 * MIB;

/** As native/senders.c asks the disk. */
const STEP_BYTES = MIB / 4;

/** Which of the 64 answers of 1 MiB were sent as cold ones, when these bytes are not in the page cache. */
async function coldOf(missingFrom: number, missingTo: number): Promise<number[]> {
  let readTo = 0;
  const cold: number[] = [];
  const file = {
    size: () => FILE_BYTES,
    isResident: (at: number, length: number) =>
      at + length <= Math.max(readTo, missingFrom) || at >= missingTo,
  } as unknown as DiskFile;
  const socket = {
    besideBytes: 0,
    async sendFileBeside({ position, length, isCold, readOnBytes }: FileSend) {
      if (!isCold) return length;
      cold.push(position / MIB);
      readTo = Math.ceil((position + length + readOnBytes) / STEP_BYTES) * STEP_BYTES;
      return length;
    },
  } as unknown as Socket;
  for (let at = 0, sender = new Sender(socket, { onIdle() {}, onBroken() {} }); at < FILE_BYTES; at += MIB) {
    sender.addFile({ file, position: at, length: MIB });
    sender.send();
    while (!sender.isIdle) await Promise.resolve();
  }
  return cold;
}

test("one missing page makes no cold reader of who reads on in memory", async () => {
  expect(await coldOf(10 * MIB, 10 * MIB + 4096)).toEqual([10]);
});

test("who reads what lies on disk stays one until the disk is done", async () => {
  const cold = await coldOf(10 * MIB, 40 * MIB);
  // Four more were read on with the last one.
  expect(cold).toEqual(Array.from({ length: 26 }, (_, index) => 10 + index));
});

test("at the end of a file there is nothing to read on", async () => {
  const cold = await coldOf(10 * MIB, FILE_BYTES);
  expect(cold).toEqual(Array.from({ length: 50 }, (_, index) => 10 + index));
});
