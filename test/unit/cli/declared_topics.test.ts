/** How often a broker asks for declared topics that need more brokers. */
import { expect, test } from "bun:test";
import { createDeclaredTopics, parseDeclaredTopics } from "../../../engine/cli/serve/declared_topics.ts";
import type { Store } from "../../../engine/cluster/store/store.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { Lifetime } from "../../../engine/io/async/lifetime.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { ManualClock } from "../../support/manual_clock.ts";

test("a refused topic is requested again after 10 s, or as soon as another broker is in service", async () => {
  const clock = new ManualClock();
  const brokers = new Map([[1, { fenced: false }]]);
  const errorCodes: ErrorCode[] = [];
  const store = {
    clock,
    controller: {},
    config: { list: () => ["broker"] },
    image: { brokers, topic: () => undefined },
    createTopics() {
      errorCodes.push(brokers.size < 2 ? ErrorCode.INVALID_REPLICATION_FACTOR : ErrorCode.NONE);
      return Promise.resolve([{ name: "orders", errorCode: errorCodes.at(-1), errorMessage: null }]);
    },
  } as unknown as Store;
  const pass = async (seconds: number): Promise<void> => {
    for (let turn = 0; turn < 4 * seconds; turn++) {
      await Bun.sleep(0);
      clock.advance(250);
    }
  };
  const topics = parseDeclaredTopics("--create-topics", "orders:1:2");
  const creation = createDeclaredTopics(store, topics, new Lifetime(clock), SILENT_LOGGER);
  await pass(12);
  expect(errorCodes).toHaveLength(2);
  brokers.set(2, { fenced: false });
  await pass(1);
  expect(errorCodes.slice(2)).toEqual([ErrorCode.NONE]);
  await creation;
});
