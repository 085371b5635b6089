/** Tests the host and port options of `startBroker` together with properties that define listeners. */
import { afterAll, expect, test } from "bun:test";
import { startBroker } from "../../../engine/embed/index.ts";
import { newFolder, removeFolders } from "./folders.ts";

afterAll(removeFolders);

test("a port wins over named listeners, and their other addresses are not advertised", async () => {
  const properties = {
    listeners: "INSIDE://127.0.0.1:1,OUTSIDE://127.0.0.1:2,CONTROLLER://127.0.0.1:3",
    "advertised.listeners": "INSIDE://inside.example:1,OUTSIDE://outside.example:2",
    "listener.security.protocol.map": "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "inter.broker.listener.name": "INSIDE",
    "controller.listener.names": "CONTROLLER",
  };
  await using broker = await startBroker({ dir: newFolder(), port: 0, flush: "os", properties });
  expect(broker.addresses.map(({ host }) => host)).toEqual(["127.0.0.1"]);
  expect(broker.port).toBeGreaterThan(3);
});
