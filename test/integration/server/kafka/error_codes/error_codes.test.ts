/**
 * Every error code that Apache Kafka answers in an API that is served here is really answered to a request
 * that deserves it, or listed with the reason why one node never answers it.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { SERVED_APIS } from "../../../../../engine/server/kafka/apis.ts";
import { ADMIN_CASES, ADMIN_UNREACHABLE } from "./cases_admin.ts";
import { CONSUMER_CASES, CONSUMER_UNREACHABLE } from "./cases_consumers.ts";
import { COORDINATOR_CASES, COORDINATOR_UNREACHABLE } from "./cases_coordinators.ts";
import { DATA_CASES, DATA_UNREACHABLE } from "./cases_data.ts";
import { GROUP_CASES, GROUP_UNREACHABLE } from "./cases_groups.ts";
import { SHARE_CASES, SHARE_UNREACHABLE } from "./cases_shares.ts";
import { STREAMS_CASES } from "./cases_streams.ts";
import { TOPIC_CASES, TOPIC_UNREACHABLE } from "./cases_topics.ts";
import { TRANSACTION_CASES, TRANSACTION_UNREACHABLE } from "./cases_transactions.ts";
import { EXPECTED, NOWHERE } from "../../../../support/broker/error_codes/expected.ts";
import type { CodeName } from "../../../../support/broker/error_codes/expected.ts";
import { World, codesIn } from "../../../../support/broker/error_codes/world.ts";
import type { ErrorCase, Unreachable } from "../../../../support/broker/error_codes/world.ts";

const CASES: readonly ErrorCase[] = [
  ...DATA_CASES,
  ...TOPIC_CASES,
  ...GROUP_CASES,
  ...TRANSACTION_CASES,
  ...ADMIN_CASES,
  ...COORDINATOR_CASES,
  ...CONSUMER_CASES,
  ...SHARE_CASES,
  ...STREAMS_CASES,
];
const UNREACHABLE: readonly Unreachable[] = [
  DATA_UNREACHABLE,
  TOPIC_UNREACHABLE,
  GROUP_UNREACHABLE,
  TRANSACTION_UNREACHABLE,
  ADMIN_UNREACHABLE,
  COORDINATOR_UNREACHABLE,
  CONSUMER_UNREACHABLE,
  SHARE_UNREACHABLE,
];

let world: World;
beforeAll(async () => {
  world = await World.start();
});
afterAll(() => world.stop());

function reasonFor(api: string, code: CodeName): string | undefined {
  for (const table of UNREACHABLE) {
    const reason = table[api]?.[code];
    if (reason !== undefined) return reason;
  }
  return NOWHERE[code];
}

test("every API that is served has its codes listed", () => {
  expect(SERVED_APIS.map(({ api }) => api.name).filter((name) => EXPECTED[name] === undefined)).toEqual(
    [],
  );
});

test("every code has a request that deserves it, or a reason, and not both", () => {
  const open: string[] = [];
  const both: string[] = [];
  for (const { api } of SERVED_APIS) {
    for (const code of EXPECTED[api.name] ?? []) {
      const hasCase = CASES.some((one) => one.api === api.name && one.code === code);
      const reason = UNREACHABLE.some((table) => table[api.name]?.[code] !== undefined);
      if (!hasCase && reasonFor(api.name, code) === undefined) open.push(`${api.name} ${code}`);
      if (hasCase && reason) both.push(`${api.name} ${code}`);
    }
  }
  expect({ open, both }).toEqual({ open: [], both: [] });
});

describe("deserved:", () => {
  for (const { answer, api, code } of CASES) {
    test(`${api} ${code}`, async () => {
      expect([...codesIn(await answer(world))]).toContain(code);
    });
  }
});
