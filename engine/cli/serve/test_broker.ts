import { SystemClock } from "../../io/clock.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { TestBrokerOptions, TestTopics } from "../../embed/testing/api.ts";
import { controlApi, jsonObject } from "../../embed/testing/control_api.ts";
import { testBroker } from "../../embed/testing/test_broker.ts";
import { HOST } from "../../embed/testing/test_nodes.ts";
import { serveFetch } from "../../io/bun/http_server.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import { Signals } from "../../tools/shell/signals.ts";
import { millisecondsOf, typedTime } from "../../tools/shell/time_flag.ts";

const BODY_BYTES_MAX = 16 * 1024 * 1024;

/** `millrace test-broker`: the broker of "millrace/testing", for tests in any language. */
export const testBrokerCommand: Command = {
  name: "test-broker",
  summary: "Run a test broker with a controllable clock and fault injection.",
  positionals: "",
  flags: {
    topics: { kind: "text", value: "JSON", help: 'initial topics: {"orders": 3, "greetings": ["hello"]}' },
    brokers: { kind: "number", value: "N", help: "number of brokers (default 1); leader changes need 2" },
    port: { kind: "text", value: "PORT", help: "port of broker 1 (default: a free port)" },
    "control-port": { kind: "text", value: "PORT", help: "control API port (default: a free port)" },
    "registry-port": { kind: "text", value: "PORT", help: "also serve a schema registry; 0 picks a free port" },
    now: { kind: "text", value: "TIME", help: "initial time of the broker's clock" },
    set: { kind: "list", value: "KEY=VALUE", help: "set a property; repeatable" },
    "until-eof": { kind: "switch", help: "stop when standard input closes, e.g. if the test crashes" },
  },
  notes: `
When ready, prints one line of JSON: {"bootstrapServers": "...", "control": "http://..."}.
Listens only on ${HOST}. SIGTERM or POST /stop stops it and deletes its data.
API: docs/reference/test-kit.md.`,
  run,
};

async function run(flags: Flags, _positionals: readonly string[], terminal: Terminal): Promise<number> {
  const controlPort = flags.port("control-port") ?? 0;
  const signals = new Signals(new SystemClock());
  const stop = Promise.withResolvers<void>();
  await using broker = await testBroker(optionsOf(flags, terminal));
  const server = listen(controlPort, controlApi(broker, stop.resolve));
  const input = flags.switch("until-eof") ? process.stdin.on("end", stop.resolve).resume() : null;
  const control = `http://${HOST}:${server.port}`;
  const registryUrl = broker.registryUrl ?? undefined;
  terminal.out(`${JSON.stringify({ bootstrapServers: broker.bootstrapServers, control, registryUrl })}\n`);
  await Promise.race([signals.first, stop.promise]);
  input?.destroy();
  await broker.close(); // the response to /stop is sent meanwhile
  await server.stop(true);
  return 0;
}

function optionsOf(flags: Flags, terminal: Terminal): TestBrokerOptions {
  const time = flags.text("now");
  const now = time === undefined ? undefined : millisecondsOf(typedTime(`--now ${time}`, time), terminal);
  return {
    topics: jsonObject("--topics", flags.text("topics") ?? "{}") as TestTopics,
    brokers: flags.number("brokers", 1) ?? 1,
    port: flags.port("port") ?? 0,
    registry: flags.port("registry-port") ?? false,
    properties: Object.fromEntries(flags.pairs("set")),
    ...(now !== undefined && { now }),
  };
}

function listen(port: number, fetch: (request: Request) => Promise<Response>) {
  try {
    return serveFetch({ hostname: HOST, port, fetch, maxRequestBodySize: BODY_BYTES_MAX });
  } catch (error) {
    throw new UsageError(`--control-port ${port} is not available: choose another`, { cause: error });
  }
}
