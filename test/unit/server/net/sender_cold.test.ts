/** A reader that misses the page cache waits for the disk, and the sender then reads ahead. */
import { expect, test } from "bun:test";
import { Sender } from "../../../../engine/server/net/sender.ts";
import { TailedFile } from "../../../../engine/storage/segment/segment_file.ts";
import type { DiskFile } from "../../../../engine/io/disk.ts";
import type { Socket } from "../../../../engine/io/net.ts";

const MIB = 1024 * 1024;
const FILE_BYTES = 64 * MIB;

/** Returns which of the 64 responses of 1 MiB waited for the disk, and how far the file was read from disk, in MiB. */
async function read(missingFrom: number, missingTo: number): Promise<{ cold: number[]; readTo: number }> {
  let readTo = 0;
  const cold: number[] = [];
  const isResident = (at: number, length: number) => at + length <= Math.max(readTo, missingFrom) || at >= missingTo;
  const file = {
    size: () => FILE_BYTES,
    isResident,
    warm: (at: number, length: number) => Promise.resolve().then(() => void (readTo = Math.max(readTo, at + length))),
  } as unknown as DiskFile;
  const batches = new TailedFile(file);
  const socket = {
    sendFile(_head: Uint8Array, _headBytes: number, _file: DiskFile, at: number, length: number) {
      expect(isResident(at, length)).toBe(true);
      return length;
    },
  } as unknown as Socket;
  let at = 0;
  const sender = new Sender(socket, {
    onIdle() {},
    onBroken: (error) => expect.unreachable(String(error)),
    onCold: () => cold.push(at / MIB),
  });
  for (; at < FILE_BYTES; at += MIB) {
    sender.addFile({ file: batches, position: at, length: MIB });
    sender.send();
    await new Promise((resolve) => setImmediate(resolve));
    expect(sender.isIdle).toBe(true);
  }
  return { cold, readTo: Math.floor(readTo / MIB) };
}

test("one missing page starts no read-ahead for a reader that goes on in memory", async () => {
  expect(await read(10 * MIB, 10 * MIB + 4096)).toEqual({ cold: [10], readTo: 11 });
});

test("a reader of what lies on disk waits once, and the read-ahead ends with the gap", async () => {
  expect(await read(10 * MIB, 40 * MIB)).toEqual({ cold: [10], readTo: 43 });
});

test("nothing is read beyond the end of the file", async () => {
  expect(await read(10 * MIB, FILE_BYTES)).toEqual({ cold: [10], readTo: 64 });
});
