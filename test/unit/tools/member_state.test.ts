/** The addresses that a joining node binds and advertises. These tests open no sockets. */
import { expect, test } from "bun:test";
import { Flags } from "../../../engine/tools/shell/command.ts";
import { ownAddress } from "../../../engine/cli/serve/node_start.ts";
import type { NodeStart } from "../../../engine/cli/serve/node_start.ts";
import { memberStateProperties } from "../../../engine/node/member_state.ts";
import { BrokerConfig } from "../../../engine/core/config/broker_config.ts";
import { controllerEndpoints } from "../../../engine/cluster/member/controller_endpoints.ts";
import { registeredEndpoints } from "../../../engine/cluster/store/store_settings.ts";
import { configWith } from "../../../engine/node/member_settings.ts";

test.each<[string, Record<string, string>, Record<string, string>, string, string]>([
  ["nothing", {}, {}, "found", "found"],
  ["--port", { port: "1" }, { listeners: "PLAINTEXT://127.0.0.1:1" }, "found", "found"],
  ["--host", { host: "127.0.0.1" }, { listeners: "PLAINTEXT://127.0.0.1:1" }, "127.0.0.1", "127.0.0.1"],
  ["every address", {}, { listeners: "PLAINTEXT://0.0.0.0:1" }, "0.0.0.0", "found"],
  [
    "an advertised one",
    {},
    { listeners: "PLAINTEXT://:1", "advertised.listeners": "PLAINTEXT://named:1" },
    "",
    "named",
  ],
])("with %s given", (_, flags, properties, listening, told) => {
  const config = configWith(BrokerConfig.defaults(), new Map(Object.entries(properties)));
  const address = ownAddress({ config, flags: new Flags(flags) } as NodeStart, { host: "found" });
  const member = configWith(
    config,
    memberStateProperties(config, 2, { address, controllerPort: 2, servers: [{ host: "first", port: 2 }] }),
  );
  expect([...member.listeners.listeners, ...member.listeners.controllers].map(({ host }) => host)).toEqual([
    listening,
    listening,
  ]);
  expect([...registeredEndpoints(member), ...controllerEndpoints(member)].map(({ host }) => host)).toEqual([
    told,
    told,
  ]);
});
