import { SystemClock } from "../../io/clock.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { TestBrokerOptions, TestTopics } from "../../embed/testing/api.ts";
import { controlApi, jsonObject } from "../../embed/testing/control_api.ts";
import { testBroker } from "../../embed/testing/test_broker.ts";
import { HOST } from "../../embed/testing/test_nodes.ts";
import type { Command, Flags, Terminal } from "../shell/command.ts";
import { Signals } from "../shell/signals.ts";
import { millisecondsOf, typedTime } from "../shell/time_flag.ts";

const BODY_BYTES_MAX = 16 * 1024 * 1024;

/** `millrace test-broker`: the broker of "millrace/testing", for tests in any language. */
export const testBrokerCommand: Command = {
  name: "test-broker",
  summary: "Serve a broker for tests, with a clock and faults under their control.",
  positionals: "",
  flags: {
    topics: { kind: "text", value: "JSON", help: 'with records: {"orders": 3, "greetings": ["hello"]}' },
    brokers: { kind: "number", value: "N", help: "how many (default 1); a leader that moves needs 2" },
    port: { kind: "text", value: "PORT", help: "of broker 1 (default: any free one)" },
    "control-port": { kind: "text", value: "PORT", help: "of the control API (default: any free one)" },
    now: { kind: "text", value: "TIME", help: "where the clock starts" },
    set: { kind: "list", value: "KEY=VALUE", help: "one property; may be repeated" },
    "until-eof": { kind: "switch", help: "stop when standard input ends, as it does when the test dies" },
  },
  notes: `
When it is ready it prints one line of JSON: {"bootstrapServers": "...", "control": "http://..."}.
It listens on ${HOST} only. SIGTERM and POST /stop end it and remove its data. The calls: docs/testing.md.`,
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
  terminal.out(`${JSON.stringify({ bootstrapServers: broker.bootstrapServers, control })}\n`);
  await Promise.race([signals.first, stop.promise]);
  input?.destroy();
  await broker.close(); // meanwhile the answer to /stop leaves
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
    properties: Object.fromEntries(flags.pairs("set")),
    ...(now !== undefined && { now }),
  };
}

function listen(port: number, fetch: (request: Request) => Promise<Response>) {
  try {
    return Bun.serve({ hostname: HOST, port, fetch, maxRequestBodySize: BODY_BYTES_MAX, idleTimeout: 0 });
  } catch (error) {
    throw new UsageError(`--control-port ${port} is not available: choose another`, { cause: error });
  }
}
