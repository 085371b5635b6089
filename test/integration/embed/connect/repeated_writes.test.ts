/** A write whose response is lost, while the broker loses what it knew of the writer. */
import { expect, test } from "bun:test";
import { UnknownOutcomeError, connect, startBroker } from "../../../../engine/embed/index.ts";
import type { NewRecord } from "../../../../engine/embed/index.ts";
import { newDirectory, nodes } from "../../../support/connection/places.ts";
import { freePort } from "../../../support/programs/process.ts";
import { RemoteBackend } from "../../../../engine/embed/database/remote/remote_backend.ts";
import { handleOf } from "../../../../engine/embed/database/database_handle.ts";
import { systemMachine } from "../../../../engine/embed/machine.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import { SYSTEM_DIALER } from "../../../../engine/io/runtime/dialer.ts";
import type { Dialer } from "../../../../engine/io/tcp_stream.ts";

/** Resolves to what the last write's caller hears, and to all values that readers get. */
async function loseResponse(earlier: NewRecord<string>[], last: NewRecord<string>, deletes: boolean) {
  await using place = newDirectory();
  const options = { dir: place.target, port: freePort() };
  const servers = `127.0.0.1:${options.port}`;
  let broker = await startBroker(options);
  let outage: PromiseWithResolvers<void> | null = null;
  const dialer: Dialer = {
    async connect(host, port, events) {
      await outage?.promise;
      return SYSTEM_DIALER.connect(host, port, { ...events, onData: (bytes) => void (outage ?? events.onData(bytes)) });
    },
  };
  const settings = { clientId: "writer", codec: Codec.none, timeoutMs: 60_000 };
  const writer = handleOf(await RemoteBackend.connect(systemMachine(undefined), { servers, dialer }, settings));
  const relay = await connect(`kafka://${servers}`);
  try {
    const written = await writer.topic<string>("outbox");
    const relayed = await relay.topic<string>("outbox");
    // This gives the writer its producer id and its connection.
    await (await writer.topic("other")).append({ value: 0 });
    for (const record of earlier) await written.append(record);
    outage = Promise.withResolvers();
    const outcome = written.append(last).then(
      ({ offset }) => offset,
      (error: unknown) => error,
    );
    const count = earlier.length + 1;
    const seen = await Array.fromAsync(relayed.follow({ limit: count }));
    if (deletes) await relayed.deleteBefore(count);
    await broker.close();
    broker = await startBroker(options);
    outage.resolve();
    outage = null;
    const heard = await outcome;
    return [heard, [...seen, ...(await Array.fromAsync(relayed.read({ from: count })))].map(({ value }) => value)];
  } finally {
    await Promise.all([writer.close(), relay.close()]);
    await broker.close();
  }
}

test("a write that has been read and deleted is recognized after a restart", async () => {
  expect(await loseResponse([], { value: "pay" }, true)).toEqual([0, ["pay"]]);
  expect(await loseResponse([{ value: "warm" }], { value: "pay" }, true)).toEqual([1, ["warm", "pay"]]);
}, 60_000);

test("a write whose producer has expired by its old timestamps is not stored again", async () => {
  const old = { value: "old", timestamp: 1_000 };
  const unknown = expect.any(UnknownOutcomeError);
  expect(await loseResponse([], old, false)).toEqual([unknown, ["old"]]);
  expect(await loseResponse([{ value: "warm" }], old, false)).toEqual([unknown, ["warm", "old"]]);
}, 60_000);

test("a replica that may have missed a first write does not store its retry, but takes one that was refused", async () => {
  await using place = await nodes(3);
  await using db = await connect(place.target);
  const topic = await db.topic("outbox");
  await topic.append({ value: "deleted" });
  await topic.deleteBefore(1);
  await using unsure = await connect(place.target);
  // This error does not tell whether the batch was appended.
  place.kit.failNextProduce("REQUEST_TIMED_OUT");
  await expect((await unsure.topic("outbox")).append({ value: "unsure" })).rejects.toBeInstanceOf(UnknownOutcomeError);
  await using misled = await connect(place.target);
  const stale = await misled.topic("outbox");
  await place.kit.moveLeader("outbox");
  await stale.append({ value: "refused once" });
  expect(await Array.fromAsync(topic.read(), ({ value }) => value)).toEqual(["refused once"]);
}, 60_000);
