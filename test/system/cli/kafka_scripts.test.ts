/** Kafka's script names against the recorded output of Kafka's own tools, and what those do not cover. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SCRIPTS } from "../../../engine/cli/kafka_scripts/scripts.ts";
import { MAIN, millrace } from "../../support/cli/harness.ts";
import type { Outcome } from "../../support/cli/harness.ts";
import { CASES, GOLDEN_FILE, MEMBER_CASES, startStage } from "../../support/kafka_scripts/cases.ts";
import type { Result, Stage } from "../../support/kafka_scripts/cases.ts";
import { Millrace } from "../../support/programs/millrace.ts";
import { Program, freePorts, run } from "../../support/programs/process.ts";

const TIMEOUT_MS = 120_000;

/** Lines of Kafka's that docs/reference/commands.md lists as left out. */
const LEFT_OUT = /^((Warning:|Option) --\S+ is deprecated|Bootstrap metadata: ).*\n/gm;

let stage: Stage;
beforeAll(async () => void (stage = await startStage()), TIMEOUT_MS);
afterAll(() => stage.close(), TIMEOUT_MS);

const script = (line: string, input?: string | Uint8Array): Promise<Outcome> =>
  millrace(["kafka-script", ...stage.argumentsOf(line)], input);
const start = (line: string): Program =>
  Program.start([process.execPath, MAIN, "kafka-script", ...stage.argumentsOf(line)]);

describe("as Kafka 4.4.0", () => {
  const golden = JSON.parse(readFileSync(GOLDEN_FILE, "utf8")) as Result[];
  const cases = [...CASES, ...MEMBER_CASES];

  test("every case is recorded", () => {
    expect(golden.map(({ line }) => line)).toEqual(cases.map(([line]) => line));
  });

  for (const [at, [line, input]] of cases.entries()) {
    test(
      line,
      async () => {
        if (at === CASES.length) await stage.startMember();
        const { code, error, out } = await script(line, input);
        const wanted = golden[at]!;
        const expected = { code: wanted.code, out: wanted.out.replace(LEFT_OUT, "") };
        expect({ code, out: stage.normalized(out) }, error).toEqual(expected);
      },
      TIMEOUT_MS,
    );
  }
});

test(
  "the image links every script, and the help does not list the command",
  async () => {
    const names = readFileSync(join(MAIN, "../kafka_scripts/names.txt"), "utf8").trim().split("\n");
    expect(names.sort()).toEqual([...SCRIPTS.keys(), "kafka-run-class"].sort());
    expect((await millrace(["--help"])).out).not.toContain("kafka-script");
    expect((await script("topics --version")).out).toBe("4.4.0\n");
    expect((await script("topics --help")).out).toContain("Usage: kafka-topics [flags]\n");
  },
  TIMEOUT_MS,
);

test(
  "flags of Kafka 3, abbreviations and class names",
  async () => {
    const produce = "console-producer --broker-list @A --producer.config @D/empty.properties --request-required-acks 1";
    expect((await script(`${produce} --topic old-1`, "a\nb\n")).code).toBe(0);
    expect((await script(`${produce} --topic old-2`, "c\n")).code).toBe(0);
    for (const group of ["", " --group old"]) {
      const read = await script(
        `console-consumer --bootstrap @A --whitelist old-.* --from-begin --max-messages 3${group}`,
      );
      expect(read.out.split("\n").sort()).toEqual(["", "a", "b", "c"]);
      expect(read.error).toBe("Processed a total of 3 messages\n");
    }
    const offsets = await script("run-class kafka.tools.GetOffsetShell --broker-list @A --topic old-1 --time -1");
    expect(offsets.out).toBe("old-1:0:2\n");
    const dump = await script("dump-log --files @D/data/old-1-0/00000000000000000000.log --print-data-log");
    expect(dump.out).toContain("payload: b");
  },
  TIMEOUT_MS,
);

test(
  "the consumer deserializes numbers",
  async () => {
    await script("console-producer @B --topic numbers", Uint8Array.of(0, 0, 0, 0, 0, 0, 1, 2, 10, 65, 10));
    const long = "--value-deserializer org.apache.kafka.common.serialization.LongDeserializer";
    const line = `console-consumer @B --topic numbers --from-beginning --max-messages 2 ${long}`;
    expect(await script(`${line} --skip-message-on-error`)).toMatchObject({ code: 0, out: "258\n" });
    expect(await script(line)).toMatchObject({ code: 1, out: "258\n" });
  },
  TIMEOUT_MS,
);

test(
  "a consumer that is stopped prints its count",
  async () => {
    await script("console-producer @B --topic followed", "hello\n");
    const consumer = start("console-consumer @B --topic followed --from-beginning");
    await consumer.waitFor(/hello/, TIMEOUT_MS);
    expect(await consumer.stop()).toBe(143);
    expect(consumer.output).toContain("Processed a total of 1 messages");
  },
  TIMEOUT_MS,
);

test.each([
  ["topics --zookeeper 127.0.0.1:1 --list", "--bootstrap-server HOST:9092"],
  ["topics @B --alter --topic a --config retention.ms=1", "kafka-configs --alter"],
  ["topics @B --de", "--describe or --delete"],
  ["console-consumer @B --topic a --formatter my.Formatter", "leave it out"],
  ["console-producer @B --topic a --producer-property partitioner.class=my.Partitioner", "leave it out"],
  ["run-class kafka.tools.JmxTool", "Kafka image"],
  ["storage format -c @D/server.properties --release-version 3.9", "give a release from 4.3-IV0"],
])(
  "%s is refused with the edit",
  async (line, advice) => {
    const { code, error } = await script(line);
    expect(error).toContain(advice);
    expect(code).toBe(1);
  },
  TIMEOUT_MS,
);

test(
  "a login comes from the JAAS file in KAFKA_OPTS, or from properties on the command line",
  async () => {
    const module = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    const settings = [
      `listeners=SASL_PLAINTEXT://127.0.0.1:${freePorts(1)[0]}`,
      "sasl.enabled.mechanisms=PLAIN",
      `listener.name.sasl_plaintext.plain.sasl.jaas.config=${module} user_alice="secret";`,
    ];
    const args = settings.flatMap((setting) => ["--set", setting]);
    const broker = await Millrace.start({ dataDir: join(stage.root, "sasl"), hasListeners: true, args });
    try {
      const login = `${module} username="alice" password="secret";`;
      const jaas = join(stage.root, "client.jaas");
      const file = join(stage.root, "sasl.properties");
      writeFileSync(jaas, `KafkaClient { ${login} };`);
      writeFileSync(file, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n");
      const at = ["--bootstrap-server", broker.address, "--command-config", file];
      const inline = ["--topic", "t", "--producer-property", `sasl.jaas.config=${login}`];
      expect(await millrace(["kafka-script", "kafka-console-producer", ...at, ...inline], "x\n")).toMatchObject({
        code: 0,
        error: "",
      });
      const env = { KAFKA_OPTS: `-Djava.security.auth.login.config=${jaas}` };
      const listed = await run([process.execPath, MAIN, "kafka-script", "kafka-topics", ...at, "--list"], { env });
      expect(listed).toEqual({ code: 0, stdout: "t\n", stderr: "" });
    } finally {
      await broker.stop();
    }
  },
  TIMEOUT_MS,
);

test(
  "health checks fail and an init job waits, until the scripts have started a broker",
  async () => {
    const [client, controller] = freePorts(2).map((port) => `127.0.0.1:${port}`);
    const properties = [
      "process.roles=broker,controller",
      "node.id=1",
      `listeners=PLAINTEXT://${client},CONTROLLER://${controller}`,
      "controller.listener.names=CONTROLLER",
      `controller.quorum.voters=1@${controller}`,
      "log.dirs=" + join(stage.root, "late"),
    ];
    writeFileSync(join(stage.root, "late.properties"), properties.join("\n"));
    writeFileSync(join(stage.root, "brief.properties"), "default.api.timeout.ms=1\n");
    expect((await script(`broker-api-versions --bootstrap-server ${client}`)).code).toBe(1);
    expect((await script(`topics --bootstrap-server ${client} --list --command-config @D/brief.properties`)).code).toBe(
      1,
    );

    const job = start(`topics --bootstrap-server ${client} --create --topic first`);
    let server: Program | undefined;
    try {
      await job.waitFor(/waiting for the broker/, TIMEOUT_MS);
      const id = (await script("storage random-uuid")).out.trim();
      expect((await script(`storage format -t ${id} -c @D/late.properties`)).code).toBe(0);
      server = start("server-start @D/late.properties --override num.partitions=3");
      await job.waitFor(/Created topic first/, TIMEOUT_MS);
      expect(await job.exited).toBe(0);
      const described = await script(`topics --bootstrap-server ${client} --describe`);
      expect(described.out, described.error).toContain("PartitionCount: 3");
      const atController = `--bootstrap-controller ${controller}`;
      expect(await script(`cluster cluster-id ${atController}`)).toMatchObject({ out: `Cluster ID: ${id}\n`, code: 0 });
      expect((await script(`metadata-quorum ${atController} describe --status`)).out).toMatch(/LeaderId: +1\n/);
      expect((await script(`features ${atController} describe`)).out).toContain("FinalizedVersionLevel: 4.3-IV0");
    } finally {
      await job.kill();
      await server?.stop();
    }
  },
  TIMEOUT_MS,
);
