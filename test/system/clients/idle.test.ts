/** Checks what KafkaJS logs when the broker closes its idle connection. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { LeapingClock } from "../../support/leaping_clock.ts";
import { startTestBroker, until } from "../../support/broker/harness.ts";
import type { TestBroker } from "../../support/broker/harness.ts";

const IDLE_MS = 600_000;
const clock = new LeapingClock();
let running: TestBroker;
beforeAll(async () => {
  running = await startTestBroker({ clock, properties: { "connections.max.idle.ms": String(IDLE_MS) } });
});
afterAll(() => running.stop());

test("an idle KafkaJS logs no error when its connection is closed, and connects again", async () => {
  const complaints: string[] = [];
  let hasHeard = false;
  const kafka = new Kafka({
    clientId: "idle",
    brokers: [`127.0.0.1:${running.port}`],
    logLevel: logLevel.DEBUG,
    logCreator:
      () =>
      ({ level, log }) => {
        if (level <= logLevel.WARN) complaints.push(log.message);
        if (/closed connection|Connection error/.test(log.message)) hasHeard = true;
      },
  });
  const admin = kafka.admin();
  await admin.connect();
  await admin.listTopics();
  await until(() => {
    // The clock leaps on every poll: the client may get its response before a network thread reports it as sent.
    if (!hasHeard) clock.leap(IDLE_MS + 1000);
    return hasHeard;
  }, "the client hears that its idle connection is closed");
  expect(await admin.listTopics()).toEqual([]);
  await admin.disconnect();
  expect(complaints).toEqual([]);
});
