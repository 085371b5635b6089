import { expect, test } from "bun:test";
import { connect, openDatabase, startBroker, streamHandler } from "../../../../engine/embed/index.ts";
import { newDirectory, nodes } from "../../../support/connection/places.ts";
import { TransactionalProducer, connected } from "../../../support/programs/transactions.ts";
import { eventsOf, nextData, offsetOf, requestsTo, statusOf } from "../../../support/streams/requests.ts";

test.each(["openDatabase", "connect"])("an open transaction holds up only what is behind it, on %s", async (kind) => {
  await using place = newDirectory();
  await using broker = await startBroker({ dir: place.target, port: 0, flush: "os" });
  await using db = await (kind === "connect"
    ? connect(`kafka://127.0.0.1:${broker.port}`)
    : openDatabase(place.target));
  const serve = (limits: object) =>
    requestsTo("http://localhost/streams", streamHandler(db, { authorize: () => true, ...limits }).fetch);
  const patient = serve({});
  for (const key of ["a", "b"]) await patient.put(`chat/${key}`, "1");
  await connected(broker.port, async (client) => {
    const producer = new TransactionalProducer("other", 2);
    await producer.init(client);
    await producer.send(client, "chat", 0, "0");
    expect(await patient.text("chat/a")).toBe("[1]");
    expect(await statusOf(patient.put("chat/new", "1"))).toBe(201);
    const followed = nextData(eventsOf(await patient.get("chat/b?offset=now&live=sse")));
    const offset = await offsetOf(patient.post("chat/b", "2"));

    const hasty = serve({ requestTimeout: 200 });
    const late = [hasty.get("chat/b"), hasty.get("chat"), hasty.post("chat/b", "3"), hasty.call("DELETE", "chat/b")];
    for (const response of await Promise.all(late)) {
      expect(response.status).toBe(503);
      expect(await response.text()).toMatch(/open transaction.*nothing was written/);
    }
    const rest = patient.text(`chat/b?offset=${offset}`);
    await producer.end(client, false);
    expect([(await followed)!.data, await rest]).toEqual(["[2]", "[]"]);
    await patient.post("chat/b", "4", { "stream-closed": "true" });
    expect(await patient.text("chat/b")).toBe("[1,2,4]");
  });
});

test("a write that is still queued at its deadline is never sent", async () => {
  await using place = await nodes(1);
  await using db = await connect(place.target);
  const serve = (limits: object) =>
    requestsTo("http://localhost/streams", streamHandler(db, { authorize: () => true, ...limits }).fetch);
  const patient = serve({});
  const hasty = serve({ requestTimeout: 500 });
  await patient.put("chat/a");
  await patient.post("chat/a", "1");
  await hasty.post("chat/a", "2");
  await place.kit.stopBroker();
  expect(await (await hasty.post("chat/a", "3")).text()).toContain("may still take effect");
  expect(await (await hasty.post("chat/a", "4")).text()).toContain("nothing was written");
  await place.kit.startBroker();
  await patient.post("chat/a", "5");
  expect(await patient.text("chat/a")).toBe("[1,2,3,5]");
});
