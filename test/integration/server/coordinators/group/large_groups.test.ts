import { expect, test } from "bun:test";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import { joinGroupRequest, joinGroupResponse } from "../../../../../engine/core/wire/api/11_join_group.ts";
import { syncGroupRequest, syncGroupResponse } from "../../../../../engine/core/wire/api/14_sync_group.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import { SILENT_LOGGER } from "../../../../../engine/io/logger.ts";
import type { LogFields } from "../../../../../engine/io/logger.ts";
import { startTestBroker } from "../../../../support/broker/harness.ts";
import { findGroup } from "../../../../support/group/wire_groups.ts";

test("a classic group that no batch holds fails as in Kafka, and the log names the config that helps", async () => {
  const warnings: string[] = [];
  const warn = (text: string, fields?: LogFields): void => void warnings.push(`${fields?.["group"]}: ${text}`);
  const properties = { "group.initial.rebalance.delay.ms": "0" };
  const broker = await startTestBroker({ properties, logger: { ...SILENT_LOGGER, warn } });
  const client = await broker.connect();
  await findGroup(client, "g");
  let memberId = "";
  const rebalance = async (): Promise<number> => {
    const protocols = [{ name: "range", metadata: new Uint8Array(1) }];
    const join = {
      groupId: "g",
      sessionTimeoutMs: 600_000,
      rebalanceTimeoutMs: 600_000,
      protocolType: "connect",
      protocols,
    };
    const joined = await client.call(
      { request: joinGroupRequest, response: joinGroupResponse },
      { ...join, memberId },
      3,
    );
    ({ memberId } = joined);
    const assignments = [{ memberId, assignment: new Uint8Array(1_100_000) }];
    const sync = { groupId: "g", generationId: joined.generationId, memberId, assignments };
    return (await client.call({ request: syncGroupRequest, response: syncGroupResponse }, sync, 2)).errorCode;
  };
  expect(await rebalance()).toBe(ErrorCode.UNKNOWN_SERVER_ERROR);
  const [, name, resourceName] = /^g: .* exceed (\S+) of (\S+)$/m.exec(warnings.join("\n"))!;
  const resources = [
    { resourceType: 2, resourceName: resourceName!, configs: [{ name: name!, configOperation: 0, value: "2000000" }] },
  ];
  const alter = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse };
  await client.call(alter, { resources, validateOnly: false });
  expect(await rebalance()).toBe(ErrorCode.NONE);
  client.close();
  await broker.stop();
});
