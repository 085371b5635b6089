import { expect, test } from "bun:test";
import type { Backend } from "../../../../engine/embed/database/backend.ts";
import { deleteQueue, openQueue } from "../../../../engine/embed/database/queue/queue.ts";
import { JOB_SINKS } from "../../../../engine/embed/database/atomic_write.ts";
import { Session } from "../../../../engine/embed/database/session.ts";
import { testDatabase } from "../../../../engine/embed/testing/index.ts";
import { codeOf, range } from "../../../support/connection/queue_contract.ts";

const STEPS = 6;

/** Runs both, one request at a time. Each bit of `order` says whose request is next. */
async function interleave(backend: Backend, order: number, works: ((session: Session) => Promise<unknown>)[]) {
  const turns: ((() => void) | null)[] = [null, null];
  let paused = Promise.withResolvers<void>();
  const sessions = works.map((_, who) => {
    const get = (_target: Backend, name: keyof Backend): unknown => {
      const member = backend[name];
      if (typeof member !== "function") return member;
      const call = member.bind(backend) as (...given: unknown[]) => unknown;
      if (!["openTopic", "deleteTopic", "topicNames"].includes(name)) return name === "close" ? async () => {} : call;
      return (...given: unknown[]) =>
        new Promise<void>((resolve) => ((turns[who] = resolve), paused.resolve())).then(() => call(...given));
    };
    return new Session(new Proxy(backend, { get }));
  });
  const results = works.map((work, who) => work(sessions[who]!).finally(() => paused.resolve()));
  for (; turns.some(Boolean); order >>= 1) {
    const who = turns[order & 1] === null ? 1 - (order & 1) : order & 1;
    paused = Promise.withResolvers();
    turns.splice(who, 1, null)[0]!();
    await paused.promise;
  }
  return { results: await Promise.all(results), close: () => Promise.all(sessions.map((each) => each.close())) };
}

test.each([true, false])(
  "deleting a queue while it is opened leaves all of it or none (exists: %p)",
  async (exists) => {
    await using db = await testDatabase();
    const { backend } = JOB_SINKS.get(await db.queue("other"))!.jobs.session;
    for (const order of range(2 ** STEPS)) {
      if (exists) await db.queue("q");
      const { close, results } = await interleave(backend, order, [
        (session) => openQueue(session, "q", {}),
        (session) => deleteQueue(session, "q"),
      ]);
      const queue = results[0] as Awaited<ReturnType<typeof openQueue>>;
      const topics = db.listTopics().filter((name) => name.endsWith(".q"));
      const codes = [await codeOf(queue.add(1)), await codeOf(queue.add(1, { delay: 60_000 }))];
      const code = topics.length > 0 ? "nothing" : "UNKNOWN_TOPIC_OR_PARTITION";
      expect([order, topics.length % 2, ...codes]).toEqual([order, 0, code, code]);
      await close();
      await db.deleteQueue("q");
    }
  },
  60_000,
);
