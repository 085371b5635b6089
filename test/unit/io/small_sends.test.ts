import { expect, test } from "bun:test";
import { SmallSends } from "../../../engine/io/bun/small_sends.ts";
import type { SmallSender } from "../../../engine/io/bun/small_sends.ts";
import { EAGAIN, EPIPE } from "../../../native/errno.ts";
import type { Native } from "../../../native/native.ts";

const JOB_WORDS = 4;

/** A connection that notes what came back to it. */
class Sender implements SmallSender {
  readonly descriptor: number;
  job = -1;
  readonly missed: { text: string; errno: number }[] = [];

  constructor(descriptor: number) {
    this.descriptor = descriptor;
  }

  fellShort(bytes: Uint8Array, errno: number): void {
    this.missed.push({ text: new TextDecoder().decode(bytes), errno });
  }
}

/** Each system call as lines "socket: text"; `take` says what becomes of a job. */
function system(take: (descriptor: number, length: number) => number = (_, length) => length) {
  const calls: string[][] = [];
  const rings = { opened: 0, closed: 0 };
  const ring = {
    send(bytes: Uint8Array, jobs: Int32Array, count: number): number {
      const sent: string[] = [];
      let missed = 0;
      for (let at = 0; at < count * JOB_WORDS; at += JOB_WORDS) {
        const [descriptor, from, length] = [jobs[at]!, jobs[at + 1]!, jobs[at + 2]!];
        sent.push(`${descriptor}: ${new TextDecoder().decode(bytes.subarray(from, from + length))}`);
        jobs[at + 3] = take(descriptor, length);
        if (jobs[at + 3] !== length) missed++;
      }
      calls.push(sent);
      return missed;
    },
    close: () => void rings.closed++,
  };
  const openSendRing = () => {
    rings.opened++;
    return ring;
  };
  return { calls, rings, sends: new SmallSends({ openSendRing } as unknown as Native) };
}

const say = (sends: SmallSends, sender: SmallSender, text: string): boolean => {
  const bytes = new TextEncoder().encode(`<${text}>`);
  return sends.take(sender, bytes, 1, bytes.length - 1);
};

/** As many connections, after enough answers for the way to be tried. */
function connected(sends: SmallSends, count: number): Sender[] {
  const senders = Array.from({ length: count }, (_, index) => new Sender(index + 10));
  for (const _ of senders) sends.opened();
  for (let tries = 0; tries < 1000; tries++) {
    if (!say(sends, senders[0]!, "try")) continue;
    sends.forget(senders[0]!);
    return senders;
  }
  return senders;
}

test("what several connections are told in one turn leaves in one call", async () => {
  const { calls, sends } = system();
  const [one, two, three] = connected(sends, 3) as [Sender, Sender, Sender];
  expect(say(sends, one, "first")).toBe(true);
  expect(say(sends, two, "second".repeat(200))).toBe(true);
  expect(say(sends, three, "")).toBe(true);
  expect(calls).toEqual([]);
  await Promise.resolve();
  expect(calls).toEqual([["10: first", `11: ${"second".repeat(200)}`, "12: "]]);
  expect([one.job, two.job, three.job]).toEqual([-1, -1, -1]);
});

test("a connection alone sends for itself, and so do those that find no company", async () => {
  const { calls, rings, sends } = system();
  const [one] = connected(sends, 1) as [Sender];
  expect(say(sends, one, "alone")).toBe(false);
  expect(rings.opened).toBe(0);
  const two = new Sender(20);
  sends.opened();
  while (!say(sends, two, "tried"));
  await Promise.resolve();
  expect(calls).toEqual([["20: tried"]]);
  expect(say(sends, two, "not again so soon")).toBe(false);
});

test("what does not leave whole comes back to its sender, with the bytes that are left", () => {
  const { sends } = system((descriptor, length) => [length, 2, -EAGAIN, -EPIPE][descriptor - 10]!);
  const senders = connected(sends, 4);
  for (const sender of senders) say(sends, sender, `to ${sender.descriptor}`);
  sends.flush();
  expect(senders.map(({ missed }) => missed)).toEqual([
    [],
    [{ text: " 11", errno: 0 }],
    [{ text: "to 12", errno: -EAGAIN }],
    [{ text: "to 13", errno: -EPIPE }],
  ]);
});

test("nothing is sent to a connection that has gone: its descriptor may be another's by now", () => {
  const { calls, sends } = system();
  const senders = connected(sends, 4);
  for (const sender of senders) say(sends, sender, `to ${sender.descriptor}`);
  sends.closed(senders[1]!);
  sends.closed(senders[3]!);
  sends.flush();
  expect(calls.flat().sort()).toEqual(["10: to 10", "12: to 12"]);
});

test("a sender may hand over anew when it hears that it fell short", () => {
  const { calls, sends } = system((_, length) => length - 1);
  const [one, two] = connected(sends, 2) as [Sender, Sender];
  one.fellShort = () => void say(sends, two, "again");
  say(sends, one, "one");
  sends.flush();
  expect(two.job).toBe(0);
  sends.flush();
  expect(calls).toEqual([["10: one"], ["11: again"]]);
});

test("more than fits leaves in several calls", () => {
  const { calls, sends } = system();
  const senders = connected(sends, 600);
  for (const sender of senders) say(sends, sender, "x".repeat(5000));
  sends.flush();
  expect(calls.length).toBeGreaterThan(2);
  expect(calls.flat()).toHaveLength(600);
});

test("the ring goes with the last connection, and is asked for once where there is none", () => {
  const { rings, sends } = system();
  for (const sender of connected(sends, 3)) sends.closed(sender);
  expect(rings).toEqual({ opened: 1, closed: 1 });
  let asked = 0;
  const without = new SmallSends({ openSendRing: () => (asked++, null) } as unknown as Native);
  connected(without, 3);
  expect(asked).toBe(1);
});
