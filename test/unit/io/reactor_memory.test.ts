/** When a slab may be reused, and the size limits of a send job. */
import { expect, test } from "bun:test";
import type { DiskFile } from "../../../engine/io/disk.ts";
import type { SocketHandler } from "../../../engine/io/net.ts";
import { Inbox } from "../../../engine/io/reactor/inbox.ts";
import { JobResources, SendJob } from "../../../engine/io/reactor/send_job.ts";
import { SlabPool } from "../../../engine/io/reactor/slabs.ts";
import { loadNative } from "../../../native/native.ts";
import { until } from "../../support/broker/harness.ts";
import { Pins } from "../../../engine/io/pins.ts";
import { ReceiveBuffer } from "../../support/simulated/receive_buffers.ts";

const calls = loadNative().newReactorCalls();
const withReactor = test.skipIf(calls === null);

/** Fills a slab with one read and delivers it to a handler. */
function receive(pool: SlabPool, inbox: Inbox, tellsNeeds = true) {
  const slab = pool.take();
  slab.bytes!.fill(7, 0, 100);
  const got: Uint8Array[] = [];
  const handler = { onData: (bytes: Uint8Array) => void got.push(bytes), neededBytes: tellsNeeds ? 0 : undefined };
  inbox.deliver(handler as SocketHandler, slab, 0, 100);
  const isView = got[0]!.buffer === slab.bytes!.buffer;
  pool.filled(slab);
  return { slab, got, isView };
}

withReactor("a slab is filled again only after its last byte is no longer needed", () => {
  const pool = new SlabPool(calls!);
  const inbox = new Inbox(pool);
  const first = receive(pool, inbox);
  const second = receive(pool, inbox);
  expect([first.isView, second.isView]).toEqual([true, true]);
  inbox.giveBack(101);
  expect([first.slab, second.slab]).not.toContain(pool.take());
  inbox.giveBack(100);
  expect(pool.take()).toBe(first.slab);
  expect(pool.take()).not.toBe(second.slab);
});

withReactor("a handler that does not tell what it needs gets copies", () => {
  const pool = new SlabPool(calls!);
  const { got, isView, slab } = receive(pool, new Inbox(pool), false);
  expect([isView, got[0]![99], pool.take() === slab]).toEqual([false, 7, true]);
});

withReactor("a kept slab stays as it is for as long as anybody has a view of it", async () => {
  const pool = new SlabPool(calls!);
  const inbox = new Inbox(pool);
  const { got, slab } = receive(pool, inbox);
  inbox.close();
  Bun.gc(true);
  await new Promise((resolve) => setImmediate(resolve));
  expect([slab.isKept, pool.take() === slab, got[0]![0]]).toEqual([true, false, 7]);
  got.length = 0;
  await until(() => {
    Bun.gc(true);
    return !slab.isKept;
  }, "the slab is free");
  expect(pool.take()).toBe(slab);
});

withReactor("clients that never finish a request pin no more than 256 slabs", () => {
  const pool = new SlabPool(calls!);
  const views = Array.from({ length: 300 }, () => receive(pool, new Inbox(pool)).isView);
  expect(views.indexOf(false)).toBe(256);
  expect(views.lastIndexOf(true)).toBe(255);
});

withReactor("slabs that nobody took between two trims go back to the system", () => {
  const pool = new SlabPool(calls!);
  const { slab } = receive(pool, new Inbox(pool), false);
  expect([pool.trim(), slab.bytes![0]]).toEqual([true, 7]);
  expect([pool.trim(), slab.bytes![0]]).toEqual([false, 0]);
});

test("few jobs get the largest buffer, and each has room for the end", () => {
  const resources = new JobResources(10);
  const bytes = new Uint8Array(1 << 20);
  const jobs = Array.from({ length: 65 }, () => new SendJob(resources));
  const taken = jobs.map((job) => job.addBytes(bytes, 0, bytes.length));
  expect([taken[63], taken[64]]).toEqual([256 * 1024 - 32, 32 * 1024 - 32]);
  jobs[64]!.addEnd();
  expect(jobs[64]!.seal()).toBe(32 * 1024);
  jobs[0]!.clear();
  expect(new SendJob(resources).addBytes(bytes, 0, bytes.length)).toBe(256 * 1024 - 32);
});

test("a job borrows its files until it is cleared, and takes none beyond 4 MiB", () => {
  let borrowed = 0;
  const file = { borrow: () => ++borrowed, giveBack: () => void borrowed-- } as unknown as DiskFile;
  const job = new SendJob(new JobResources(10));
  expect([1, 2, 3].map(() => job.addFile(file, 0, 2 << 20))).toEqual([true, true, false]);
  expect(borrowed).toBe(2);
  job.clear();
  expect(borrowed).toBe(0);
});

withReactor("a pinned slab outlasts its loan, and is reused after the last pin", () => {
  const pool = new SlabPool(calls!);
  const inbox = new Inbox(pool);
  const { got, slab } = receive(pool, inbox);
  const holders = [new Pins(), new Pins()];
  expect(holders.map((pins) => pins.add(got[0]!))).toEqual([true, true]);
  inbox.giveBack(0);
  holders[0]!.release();
  expect(pool.take()).not.toBe(slab);
  holders[1]!.release();
  expect(pool.take()).toBe(slab);
});

test("a job pins long views of receive buffers until it is cleared, and copies the rest", () => {
  const job = new SendJob(new JobResources(10));
  const long = new ReceiveBuffer(new Uint8Array(4096));
  const short = new ReceiveBuffer(new Uint8Array(4095));
  for (const bytes of [long.bytes, short.bytes, new Uint8Array(5000)]) job.addBytes(bytes, 0, bytes.length);
  expect([long.pins, short.pins, job.uncopiedBytes, job.sendBytes]).toEqual([2, 1, 4096, 4096 + 4095 + 5000]);
  job.clear();
  expect(long.pins).toBe(1);
});

test("clients that do not read pin at most 32 MiB together", () => {
  const resources = new JobResources(10);
  const { bytes } = new ReceiveBuffer(new Uint8Array(1 << 20));
  const send = () => {
    const job = new SendJob(resources);
    expect(job.addBytes(bytes, 0, 5000)).toBe(5000);
    return job;
  };
  const jobs = Array.from({ length: 40 }, send);
  expect(jobs.filter(({ uncopiedBytes }) => uncopiedBytes > 0).length).toBe(32);
  jobs[0]!.clear();
  expect(send().uncopiedBytes).toBe(5000);
});
