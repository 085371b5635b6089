import { expect, test } from "bun:test";
import { KafkaConnection } from "../../../../engine/server/kafka/kafka_connection.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

test("a closing connection runs the latest action of each owner, once", () => {
  const host = { clock: new ManualClock(), frameBytesMax: 1_000, requestMemory: { add() {}, leave() {} }, closed() {} };
  const connection = new KafkaConnection(host as never, {} as never, {} as never, {} as never);
  const ran: string[] = [];
  connection.onceClosed("stream", () => ran.push("stream"));
  connection.onceClosed("shares", () => ran.push("replaced"));
  connection.onceClosed("shares", () => ran.push("shares"));
  connection.onClose();
  connection.onClose();
  expect(ran).toEqual(["stream", "shares"]);
});
