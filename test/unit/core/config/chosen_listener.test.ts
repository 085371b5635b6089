/** An explicit address overrides the listeners in the properties, and the other settings remain valid. */
import { describe, expect, test } from "bun:test";
import { parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { chosenListener, partAdvertised } from "../../../../engine/core/config/chosen_listener.ts";

describe("the listener of a given address", () => {
  const INSIDE = { "listener.security.protocol.map": "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,SECRET:SSL" };
  const KEY = { "ssl.keystore.type": "PEM", "ssl.keystore.location": "server.pem" };
  const cases: readonly (readonly [string, Record<string, string>, string])[] = [
    ["no listener at all", {}, "PLAINTEXT"],
    ["a listener with a name of its own", { ...INSIDE, listeners: "INSIDE://:1" }, "INSIDE"],
    ["several", { ...INSIDE, listeners: "OUTSIDE://:1,INSIDE://:2" }, "OUTSIDE"],
    ["an encrypted one before", { ...INSIDE, ...KEY, listeners: "SECRET://:1,INSIDE://:2" }, "SECRET"],
    ["encrypted ones alone", { ...INSIDE, ...KEY, listeners: "SECRET://:1" }, "SECRET"],
    ["one for brokers", { ...INSIDE, listeners: "INSIDE://:1", "inter.broker.listener.name": "INSIDE" }, "INSIDE"],
    [
      "a controller's before",
      { ...INSIDE, listeners: "OUTSIDE://:1,INSIDE://:2", "controller.listener.names": "OUTSIDE" },
      "INSIDE",
    ],
    [
      "a controller's that is called PLAINTEXT",
      { ...INSIDE, listeners: "PLAINTEXT://:1,INSIDE://:2", "controller.listener.names": "PLAINTEXT" },
      "INSIDE",
    ],
    [
      "an advertised one",
      { ...INSIDE, listeners: "OUTSIDE://:1,INSIDE://:2", "advertised.listeners": "INSIDE://a:3" },
      "INSIDE",
    ],
  ];
  test.each(cases)("beside %s", (_, properties, name) => {
    const texts = new Map(Object.entries(properties));
    const listeners = chosenListener(texts, "::1", 7);
    expect(listeners).toBe(`${name}://[::1]:7`);
    const parsed = parseBrokerConfig(texts, new Map([["listeners", listeners]]));
    expect(parsed.problems).toEqual([]);
    expect(parsed.config!.listeners.listeners).toEqual([{ name, host: "::1", port: 7 }]);
  });
});

test("a listener that is named like a protocol needs no entry in the map, and one that is there counts", () => {
  const problems = (map: string, name: string) =>
    parseBrokerConfig(
      new Map([
        ["listeners", `${name}://:1`],
        ["listener.security.protocol.map", map],
      ]),
    ).problems;
  expect(problems("INSIDE:PLAINTEXT", "PLAINTEXT")).toEqual([]);
  expect(problems("INSIDE:PLAINTEXT", "SSL")[0]).toContain("asks for SSL: set ssl.keystore.location");
  expect(problems("PLAINTEXT:SSL", "PLAINTEXT")[0]).toContain("PLAINTEXT asks for SSL: set ssl.keystore.location");
});

test("advertised addresses are parted by whether their listener is there", () => {
  expect(partAdvertised("A://a:1, B://b:2,nonsense", "b://:3")).toEqual({
    kept: "B://b:2,nonsense",
    leftOut: "A://a:1",
  });
});

test.each([
  ["LOCAL://127.0.0.1:1,SECRET://:2", "10.0.0.1", "SECRET"],
  ["LOCAL://127.0.0.1:1,SECRET://:2", "0.0.0.0", "SECRET"],
  ["LOCAL://10.0.0.2:1,SECRET://:2", "10.0.0.1", "SECRET"],
  ["LOCAL://127.0.0.1:1,SECRET://:2", "127.0.0.1", "SECRET"],
  ["LOCAL://0.0.0.0:1,SECRET://:2", "10.0.0.1", "SECRET"],
  ["LOCAL://0.0.0.0:1,SECRET://:7", "0.0.0.0", "SECRET"],
  ["LOCAL://127.0.0.1:7,SECRET://:2", "0.0.0.0", "SECRET"],
  ["SSL://:1,SECRET://:7", "127.0.0.1", "SECRET"],
  ["LOCAL://127.0.0.1:7,SECRET://:2", "localhost", "LOCAL"],
  ["LOCAL://0.0.0.0:7,SECRET://:2", "10.0.0.1", "LOCAL"],
  ["LOCAL://127.0.0.1:1", "10.0.0.1", "LOCAL"],
])(
  "of %s, the host %s opens %s: a plaintext listener is not exposed in the place of a secured one",
  (listeners, host, name) => {
    const properties = new Map([
      ["listeners", listeners],
      ["listener.security.protocol.map", "LOCAL:PLAINTEXT,SECRET:SASL_SSL"],
    ]);
    expect(chosenListener(properties, host, 7)).toBe(`${name}://${host}:7`);
  },
);

test.each([
  ["broker,controller", "SSL://:1,CONTROLLER://:2", "SSL:SSL", true],
  ["broker,controller", "C://:1,CONTROLLER://:2", "C:SSL", true],
  ["controller", "CONTROLLER://:2", "C:SSL", true],
  ["broker,controller", "C://:1,CONTROLLER://:2", "C:SSL,CONTROLLER:PLAINTEXT", false],
  ["broker,controller", "C://:1,CONTROLLER://:2", "C:PLAINTEXT,SSL:SSL", false],
])(
  "a %s with %s and the map %s must name its controller listener's protocol: %p",
  (roles, listeners, map, isRefused) => {
    const { problems } = parseBrokerConfig(
      new Map(
        Object.entries({
          "process.roles": roles,
          "node.id": "1",
          "controller.quorum.voters": "1@a:2,2@b:2",
          "controller.listener.names": "CONTROLLER",
          listeners,
          "listener.security.protocol.map": map,
          "inter.broker.listener.name": listeners.split(":")[0]!,
          "ssl.keystore.location": "server.pem",
        }),
      ),
    );
    expect(problems).toEqual(isRefused ? [expect.stringContaining("no protocol for CONTROLLER")] : []);
  },
);
