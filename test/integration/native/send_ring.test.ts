/** Bytes for many sockets in one call, by each build that has it. */
import { describe, expect, test } from "bun:test";
import { EPIPE } from "../../../native/errno.ts";
import { RING_JOBS_MAX, RING_JOB_WORDS } from "../../../native/send_ring.ts";
import { BUILDS } from "../../support/native/builds.ts";
import { tcpPair } from "../../support/native/tcp_pair.ts";

const EBADF = 9;
/** Of any two sockets' buffers. */
const MORE_THAN_FITS = 32 << 20;

for (const { name, native } of BUILDS) {
  const ring = native?.openSendRing() ?? null;
  ring?.close();
  describe.skipIf(ring === null)(`send ring of build ${name}`, () => {
    test("each socket gets its bytes, and each job its result", () => {
      const own = native!.openSendRing()!;
      const pairs = Array.from({ length: 4 }, tcpPair);
      const [whole, short, left] = pairs as [typeof pairs[0], typeof pairs[0], typeof pairs[0]];
      native!.close(left!.far);
      left!.forget(left!.far);
      const bytes = Uint8Array.from({ length: MORE_THAN_FITS }, (_, index) => index % 251);
      while (native!.send(left!.near, bytes, 0, 1) >= 0); // the peer answers with a reset
      const jobs = new Int32Array(RING_JOBS_MAX * RING_JOB_WORDS);
      jobs.set([whole!.near, 5, 4000, 0, short!.near, 0, bytes.length, 0, left!.near, 0, 10, 0, 1_000_000, 0, 10, 0]);
      expect(own.send(bytes, jobs, 4)).toBe(3);
      expect(jobs[3]).toBe(4000);
      expect(jobs[7]).toBeGreaterThan(0);
      expect(jobs[7]).toBeLessThan(bytes.length);
      expect(jobs[11]).toBe(-EPIPE);
      expect(jobs[15]).toBe(-EBADF);
      const received = new Uint8Array(4000);
      let have = 0;
      while (have < 4000) have += Math.max(0, native!.recv(whole!.far, received, have, 4000 - have));
      expect(received).toEqual(bytes.subarray(5, 4005));
      for (const pair of pairs) pair.close();
      own.close();
    });

    test("a full ring is used again and again", () => {
      const own = native!.openSendRing()!;
      const pair = tcpPair();
      const bytes = new Uint8Array(4096);
      const jobs = new Int32Array(RING_JOBS_MAX * RING_JOB_WORDS);
      const received = new Uint8Array(65_536);
      for (let round = 0; round < 20; round++) {
        for (let job = 0; job < RING_JOBS_MAX; job++) jobs.set([pair.near, job, 1, 0], job * RING_JOB_WORDS);
        for (let index = 0; index < RING_JOBS_MAX; index++) bytes[index] = index + round;
        expect(own.send(bytes, jobs, RING_JOBS_MAX)).toBe(0);
        let have = 0;
        while (have < RING_JOBS_MAX) have += Math.max(0, native!.recv(pair.far, received, have, 1024));
        expect(received.subarray(0, RING_JOBS_MAX)).toEqual(bytes.subarray(0, RING_JOBS_MAX));
      }
      pair.close();
      own.close();
    });
  });
}
