import { isJsonObject } from "../../core/base/json_object.ts";
import { requireKnown } from "../../database/options.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { ErrorName, FaultOptions, LostAnswerOptions, RecordsOptions } from "./api.ts";
import type { TestBroker, TestRecord, TestTopics, WaitForCommitOptions, WaitForRecordsOptions } from "./api.ts";
import { WaitTimeout } from "./waits.ts";

/** Receives the unchecked JSON body or GET query. The broker's methods validate the values. */
type Route = (input: never) => unknown;

/** A TestBroker over HTTP, for tests in other languages. */
export function controlApi(broker: TestBroker, stop: () => void): (request: Request) => Promise<Response> {
  const routes = routesOf(broker, stop);
  return async (request) => {
    // A page in a browser can reach loopback, too.
    const isLocal = /^(127\.0\.0\.1|localhost)(:\d+)?$/.test(request.headers.get("host") ?? "");
    if (!isLocal || request.headers.has("origin")) return failure(403, "only for programs on this machine");
    const { pathname, searchParams } = new URL(request.url);
    const route = routes[`${request.method} ${pathname}`];
    if (route === undefined) return failure(404, `no such call, only ${Object.keys(routes).join(", ")}`);
    try {
      const input = request.method === "GET" ? Object.fromEntries(searchParams) : await bodyOf(request);
      return Response.json((await route(input as never)) ?? stateOf(broker));
    } catch (error) {
      return failure(statusOf(error), (error as Error).message);
    }
  };
}

function routesOf(broker: TestBroker, stop: () => void): Readonly<Record<string, Route>> {
  return {
    "GET /": () => stateOf(broker),
    "POST /topics": (topics: TestTopics) => broker.createTopics(topics),
    "POST /records"(input: { topic: string; records: TestRecord[] }) {
      requireKnown(input, { topic: null, records: null });
      return broker.produce(input.topic, input.records);
    },
    "GET /records": ({ topic, ...rest }: RecordsOptions & { topic: string }) => broker.records(topic, rest),
    "POST /clock/advance": (input: { ms: number }) => broker.clock.advance(msOf(input)),
    "POST /fail-next-produce": ({ error, ...rest }: FaultOptions & { error: ErrorName }) =>
      broker.failNextProduce(error, rest),
    "POST /lose-next-answer": (options: LostAnswerOptions) => broker.loseNextAnswer(options),
    "POST /slow-disk": (input: { ms: number }) => broker.slowDisk(msOf(input)),
    "GET /leader"(input: { topic: string; partition?: string }) {
      requireKnown(input, { topic: null, partition: null });
      return { leader: broker.leaderOf(input.topic, Number(input.partition ?? 0)) };
    },
    async "POST /move-leader"(input: { topic: string; partition?: number; to?: number }) {
      requireKnown(input, { topic: null, partition: null, to: null });
      return { leader: await broker.moveLeader(input.topic, input.partition, input.to) };
    },
    "POST /wait-for-records": ({ count, topic, ...rest }: WaitForRecordsOptions & { topic: string; count: number }) =>
      broker.waitForRecords(topic, count, rest),
    async "POST /wait-for-commit"(input: WaitForCommitOptions & { group: string; topic: string; offset: number }) {
      const { group, offset, topic, ...rest } = input;
      return { offset: await broker.waitForCommit(group, topic, offset, rest) };
    },
    "POST /stop-broker": (input: { id?: number }) => broker.stopBroker(idOf(input)),
    "POST /start-broker": (input: { id?: number }) => broker.startBroker(idOf(input)),
    "POST /reset": () => broker.reset(),
    "POST /web-ui": async () => ({ url: await broker.webUi() }),
    "POST /heal": () => broker.heal(),
    "POST /stop": () => stop(),
  };
}

function stateOf({ bootstrapServers, clock, pendingFaults }: TestBroker) {
  return { bootstrapServers, now: clock.now(), pendingFaults };
}

/** Not 408 or 503 for a timeout, because HTTP clients repeat those requests. */
function statusOf(error: unknown): number {
  if (error instanceof WaitTimeout) return 409;
  return error instanceof UsageError ? 400 : 500;
}

function idOf(input: { id?: number }): number | undefined {
  requireKnown(input, { id: null });
  return input.id;
}

function msOf(input: { ms: number }): number {
  requireKnown(input, { ms: null });
  return input.ms;
}

async function bodyOf(request: Request): Promise<object> {
  const text = await request.text();
  return text === "" ? {} : jsonObject("the body", text);
}

/** Throws UsageError. */
export function jsonObject(what: string, text: string): object {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new UsageError(`${what} is not valid JSON: ${(error as Error).message}`, { cause: error });
  }
  if (isJsonObject(value)) return value;
  throw new UsageError(`${what}: give a JSON object`);
}

function failure(status: number, error: string): Response {
  return Response.json({ error }, { status });
}
