/** The parts of an answer share their packets, and nothing is held back when the event loop turns. */
import { expect, test } from "bun:test";
import { Sender } from "../../../../engine/server/net/sender.ts";
import type { DiskFile } from "../../../../engine/io/disk.ts";
import { FILE_TOO_SHORT } from "../../../../engine/io/net.ts";
import type { Socket } from "../../../../engine/io/net.ts";

const range = { file: { isResident: () => true } as unknown as DiskFile, position: 0, length: 50_000 };

/** What a socket hears of a head, a range and `tail`, when it takes so much of the first two. */
function callsFor(tail: number, taken: number): string[] {
  const calls: string[] = [];
  let isCorked = false;
  const note = (call: string, result: number) => {
    calls.push(isCorked ? `${call}, corked` : call);
    return result;
  };
  const socket = {
    cork: (wanted: boolean) => (isCorked = wanted),
    sendFileBeside: () => null,
    sendFile: () => note("file", taken),
    write: () => note("bytes", tail),
  } as unknown as Socket;
  const sender = new Sender(socket, { onIdle() {}, onBroken() {} });
  sender.add(new Uint8Array(70));
  sender.addFile(range);
  sender.add(new Uint8Array(tail));
  sender.send();
  note("end", 0);
  return calls;
}

test("the end of an answer leaves with its records", () => {
  expect(callsFor(3, 50_070)).toEqual(["file, corked", "bytes, corked", "end"]);
});

test("records that nothing follows wait for nothing", () => {
  expect(callsFor(0, 50_070)).toEqual(["file", "end"]);
});

test.each([1_000, FILE_TOO_SHORT])("what was taken leaves when the rest cannot: %d", (taken) => {
  expect(callsFor(3, taken)).toEqual(["file, corked", "end"]);
});
