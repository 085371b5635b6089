/** Groups, their offsets and transactions, from the command line. */
import { afterAll, describe, expect, test } from "bun:test";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { Client } from "../../../engine/cluster/client/client.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../../engine/core/wire/api/68_consumer_group_heartbeat.ts";
import { ACCEPT, ShareMemberClient } from "../../support/share/wire_shares.ts";
import { until } from "../../support/broker/harness.ts";
import { Program } from "../../support/programs/process.ts";
import { cliWorld, MAIN, millrace, printed } from "../../support/cli/harness.ts";

/** Members hear of a new assignment with their next heartbeat: soon, so that nobody has to wait. */
const world = cliWorld({
  "group.consumer.assignment.interval.ms": "0",
  "group.consumer.min.heartbeat.interval.ms": "100",
  "group.consumer.heartbeat.interval.ms": "100",
});

afterAll(() => Program.killAll());

async function topicWith(name: string, records: number): Promise<void> {
  await printed(["topics", ...world.at, "--create", "--topic", name]);
  const lines = Array.from({ length: records }, (_, index) => `record ${index}\n`).join("");
  await printed(["produce", ...world.at, "--topic", name], lines);
}

const groups = (...args: string[]) => printed(["groups", ...world.at, ...args]);
const consume = (topic: string, group: string, ...args: string[]) =>
  printed(["consume", ...world.at, "--topic", topic, "--group", group, ...args]);
const lineCount = (text: string) => text.split("\n").length - 1;

/** The numbers of `groups --describe` for partition 0 of a topic: current offset, end, lag. */
async function describedOffsets(group: string): Promise<string[]> {
  const line = (await groups("--describe", "--group", group))
    .split("\n")
    .find((one) => one.startsWith(group));
  return line!.split(/ +/).slice(3, 6);
}

describe("consume --group", () => {
  test("goes on where the group stopped", async () => {
    await topicWith("walked", 10);
    expect(await consume("walked", "walkers", "--from-beginning", "--max-messages", "4")).toBe(
      "record 0\nrecord 1\nrecord 2\nrecord 3\n",
    );
    expect(await describedOffsets("walkers")).toEqual(["4", "10", "6"]);
    expect(await consume("walked", "walkers", "--exit-at-end")).toStartWith("record 4\n");
    expect(await describedOffsets("walkers")).toEqual(["10", "10", "0"]);
    expect(await consume("walked", "walkers", "--timeout-ms", "200")).toBe("");
  });

  test("goes on, too, in partitions of which it has read nothing", async () => {
    await printed(["topics", ...world.at, "--create", "--topic", "uneven", "--partitions", "2"]);
    const produce = (partition: string, line: string) =>
      printed(["produce", ...world.at, "--topic", "uneven", "--partition", partition], line);
    await produce("0", "first\n");
    expect(await consume("uneven", "from-start", "--from-beginning", "--exit-at-end")).toBe("first\n");
    expect(await consume("uneven", "from-end", "--exit-at-end")).toBe("");
    await produce("1", "between two runs\n");
    for (const group of ["from-start", "from-end"]) {
      expect(await consume("uneven", group, "--exit-at-end")).toBe("between two runs\n");
    }
  });

  test("gets again what a disk had no room for", async () => {
    await topicWith("short", 200);
    const file = join(world.root, "short.txt");
    // A file may have one block, of 512 or 1024 bytes.
    const limited = `trap "" XFSZ; ulimit -f 1; exec "$@" > "$0"`;
    const command = [MAIN, "consume", ...world.at, "--topic", "short", "--group", "shorts", "--from-beginning", "-e"];
    const child = Bun.spawn(["sh", "-c", limited, file, process.execPath, ...command], { stderr: "pipe" });
    const error = await new Response(child.stderr).text();
    expect(error).toBe("millrace: cannot write to standard output: file too large\n");
    expect(await child.exited).toBe(1);
    expect(lineCount(await consume("short", "shorts", "--from-beginning", "--exit-at-end"))).toBe(200);
  });

  test("has committed what was printed when its reader stops within a batch", async () => {
    await topicWith("headed", 100_000);
    // More than is handed over at once, and less than there is.
    const command = [MAIN, "consume", ...world.at, "--topic", "headed", "--group", "heads", "--from-beginning"];
    const shell = ["sh", "-c", `"$@" | head -c 700000`, "sh", process.execPath, ...command];
    const child = Bun.spawn(shell, { stdout: "pipe", stderr: "pipe" });
    const lines = lineCount(await new Response(child.stdout).text());
    expect(await new Response(child.stderr).text()).toBe("");
    const committed = Number((await describedOffsets("heads"))[0]);
    expect(committed).toBeGreaterThan(0);
    expect(committed).toBeLessThanOrEqual(lines);
  });

  test("commits what was printed while nothing more comes", async () => {
    await topicWith("quiet", 10);
    const command = [MAIN, "consume", ...world.at, "--topic", "quiet", "--group", "patient", "--from-beginning"];
    const reader = Bun.spawn([process.execPath, ...command], { stdin: "ignore", stdout: "pipe", stderr: "pipe" });
    try {
      // The group is not there yet when it is asked for first.
      const describe = () => millrace(["groups", ...world.at, "--describe", "--group", "patient"]);
      const isCommitted = async () => /^patient +quiet +0 +10 /m.test((await describe()).out);
      while (!(await isCommitted())) await Bun.sleep(100);
    } finally {
      reader.kill("SIGKILL");
      await reader.exited;
    }
  }, 180_000);

  test("begins at the end for a group that is new", async () => {
    await topicWith("fresh", 3);
    expect(await consume("fresh", "newcomers", "--timeout-ms", "200")).toBe("");
  });

  test("does not choose what the group decides", async () => {
    const { code, error } = await millrace([
      "consume",
      ...world.at,
      "-t",
      "x",
      "-g",
      "g",
      "--partition",
      "0",
    ]);
    expect([code, error]).toEqual([1, expect.stringContaining("--group") as never]);
  });

  test("shares the partitions between two members, each record once", async () => {
    await printed(["topics", ...world.at, "--create", "--topic", "shared", "--partitions", "4"]);
    const read = [...world.at, "--topic", "shared", "--group", "sharers", "--from-beginning", "--json"];
    const both = [1, 2].map(() => Program.start([process.execPath, MAIN, "consume", ...read]));
    const linesOf = ({ output }: Program) => output.split("\n").filter((line) => line.startsWith("{"));
    // Each has partitions before there is anything to read.
    for (;;) {
      const listed = await millrace([
        "groups",
        ...world.at,
        "--describe",
        "--group",
        "sharers",
        "--members",
      ]);
      const members = listed.out.split("\n").filter((line) => line.startsWith("sharers"));
      if (members.length === 2 && members.every((line) => line.endsWith(" 2"))) break;
    }
    const lines = Array.from({ length: 400 }, (_, index) => `key${index}\trecord ${index}\n`).join("");
    await printed(["produce", ...world.at, "--topic", "shared", "--key-separator", "\t"], lines);
    await until(() => both.flatMap(linesOf).length >= 400, "all are read");
    expect(await Promise.all(both.map((member) => member.stop()))).toEqual([0, 0]);
    expect(both.every((member) => linesOf(member).length > 0)).toBe(true);
    const values = both.flatMap(linesOf).map((line) => JSON.parse(line).value as string);
    expect(values.sort()).toEqual(Array.from({ length: 400 }, (_, index) => `record ${index}`).sort());
  }, 180_000);
});

test("a member that its group took for dead joins again, and reads what came since", async () => {
  await topicWith("expelled", 2);
  const read = [...world.at, "--topic", "expelled", "--group", "expellers", "--from-beginning"];
  const reader = Program.start([process.execPath, MAIN, "consume", ...read]);
  const memberId = async () => {
    const listed = await millrace([
      "groups",
      ...world.at,
      "--describe",
      "--group",
      "expellers",
      "--json",
    ]);
    if (listed.code !== 0) return undefined;
    const [group] = JSON.parse(listed.out);
    return group.members.find((member: { assignment: unknown[] }) => member.assignment.length > 0)
      ?.memberId;
  };
  const member = async (isIt: (id: string | undefined) => boolean) => {
    for (;;) {
      const id = await memberId();
      if (isIt(id)) return id as string;
    }
  };
  const first = await member((id) => id !== undefined);
  const client = await Client.connect({ host: "127.0.0.1", port: world.broker.port, clientId: "test" });
  await client.call(
    { request: consumerGroupHeartbeatRequest, response: consumerGroupHeartbeatResponse },
    { groupId: "expellers", memberId: first, memberEpoch: -1 },
  );
  client.close();
  await member((id) => id !== undefined && id !== first);
  await printed(["produce", ...world.at, "--topic", "expelled"], "three\nfour\n");
  await until(() => reader.output.includes("four\n"), "the new records are read");
  expect(await reader.stop()).toBe(0);
  const warning = /^millrace: .*: joining the group again\n/m;
  expect(reader.output).toMatch(warning);
  // What was read and not committed comes again.
  expect(reader.output.replace(warning, "")).toMatch(/^(record 0\nrecord 1\n){1,2}three\nfour\n$/);
}, 180_000);

test("a share group is listed and described: how far it is, who reads", async () => {
  await topicWith("delivered", 5);
  const config = ["--entity-type", "groups", "--entity-name", "deliverers", "--alter"];
  await printed(["configs", ...world.at, ...config, "--add-config", "share.auto.offset.reset=earliest"]);
  const client = await Client.connect({ host: "127.0.0.1", port: world.broker.port, clientId: "sharer" });
  await millrace(["groups", ...world.at, "--describe", "--group", "deliverers"]); // finds the coordinator
  const member = new ShareMemberClient(client, "deliverers", "AAAAAAAAAAAAAAAAAAAAAQ");
  const joined = await member.join("delivered");
  const { topicId } = joined.assignment!.topicPartitions[0]!;
  await member.fetch(topicId, { 0: [] });
  await member.fetch(topicId, { 0: [[0, 1, ACCEPT]] });
  expect(await groups("--list", "--share")).toMatch(/deliverers +[Ss]hare/);
  expect(await groups("--describe", "--group", "deliverers")).toMatch(
    /^\nGROUP +TOPIC +PARTITION START-OFFSET LAG\ndeliverers delivered 0 +2 +3\n$/,
  );
  expect(await groups("--describe", "--group", "deliverers", "--members")).toMatch(/sharer +1\n/);
  expect(await groups("--describe", "--group", "deliverers", "--state")).toMatch(/simple +Stable .* 1\n/);
  client.close();
}, 180_000);

describe("groups", () => {
  test("an assigned partition without a commit has lag, except in the output of Kafka's script", async () => {
    await topicWith("unread", 5);
    await printed(["delete-records", ...world.at, "--topic", "unread", "--before-offset", "2"]);
    const kafka = new Kafka({ brokers: [world.at[1]!], logLevel: logLevel.NOTHING });
    const consumer = kafka.consumer({ groupId: "idlers", maxWaitTimeInMs: 100 });
    await consumer.subscribe({ topic: "unread" });
    await consumer.run({ autoCommit: false, eachBatch: async () => {} });
    try {
      expect(await describedOffsets("idlers")).toEqual(["-", "5", "3"]);
      const script = ["kafka-script", "kafka-consumer-groups", ...world.at, "--describe", "--group", "idlers"];
      expect(await printed(script)).toMatch(/unread +0 +- +5 +- /);
    } finally {
      await consumer.disconnect();
    }
  }, 60_000);

  test("lists with state and type, and describes the state", async () => {
    await topicWith("listed", 1);
    await consume("listed", "listed-group", "--from-beginning", "--exit-at-end");
    expect((await groups("--list")).split("\n")).toContain("listed-group");
    expect(await groups("--list", "--state")).toMatch(/^GROUP +STATE\n(.*\n)*listed-group +Empty\n/);
    expect(await groups("--list", "--state", "Stable")).not.toContain("listed-group");
    expect(await groups("--list", "--type", "consumer")).toMatch(/listed-group +[Cc]onsumer\n/);
    const misspelt = await millrace(["groups", ...world.at, "--list", "--state", "Stabel"]);
    expect([misspelt.code, misspelt.error]).toEqual([
      1,
      expect.stringContaining("give PreparingRebalance,"),
    ]);
    expect(await groups("--list", "--type=classic")).not.toContain("listed-group");
    expect(await groups("--describe", "--group", "listed-group", "--state")).toMatch(
      /listed-group .* Empty .* 0\n/,
    );
    const [json] = JSON.parse(await groups("--describe", "--group", "listed-group", "--json"));
    expect(json).toMatchObject({
      groupId: "listed-group",
      state: "Empty",
      offsets: [{ lag: 0, currentOffset: 1 }],
    });
  });

  test("resets offsets, by every way there is", async () => {
    await topicWith("reset", 10);
    await consume("reset", "resetters", "--from-beginning", "--max-messages", "6");
    const reset = (...args: string[]) =>
      groups("--reset-offsets", "--group", "resetters", "--topic", "reset", "--execute", ...args);
    const offset = async () => (await describedOffsets("resetters"))[0];
    const dry = await millrace([
      "groups",
      ...world.at,
      "--reset-offsets",
      "--group",
      "resetters",
      "--all-topics",
      "--to-earliest",
    ]);
    expect([dry.code, dry.error]).toEqual([0, expect.stringContaining("--execute") as never]);
    expect(await offset()).toBe("6");
    for (const [args, expected] of [
      [["--shift-by", "-2"], "4"],
      [["--to-current"], "4"],
      [["--to-offset", "99"], "10"],
      [["--to-earliest"], "0"],
      [["--to-datetime", "2100-01-01T00:00:00.000"], "10"],
      [["--by-duration", "P1D"], "0"],
      [["--to-latest"], "10"],
    ] as const) {
      await reset(...args);
      expect([args[0], await offset()]).toEqual([args[0], expected]);
    }
    const file = join(world.root, "offsets.csv");
    writeFileSync(file, "reset,0,99\n"); // the nearest that exists
    await groups("--reset-offsets", "--group", "resetters", "--from-file", file, "--execute");
    expect(await offset()).toBe("10");
    writeFileSync(file, "reset,0,3\n");
    await groups("--reset-offsets", "--group", "resetters", "--from-file", file, "--execute");
    expect(
      await groups(
        "--reset-offsets",
        "--group",
        "resetters",
        "--all-topics",
        "--to-current",
        "--export",
        "--execute",
      ),
    ).toBe("reset,0,3\n");
  }, 180_000);

  test("changes no group when it cannot change all", async () => {
    await topicWith("both", 2);
    for (const group of ["first", "second"]) await consume("both", group, "--from-beginning", "--exit-at-end");
    const file = join(world.root, "both.csv");
    writeFileSync(file, "first,both,0,1\nsecond,both,7,1\n");
    const both = ["--group", "first", "--group", "second", "--from-file", file, "--execute"];
    const { code, error } = await millrace(["groups", ...world.at, "--reset-offsets", ...both]);
    expect([code, error]).toEqual([1, expect.stringContaining("both 7: both has 1 partitions") as never]);
    expect((await describedOffsets("first"))[0]).toBe("2");
    const absent = ["--topic", "both", "--to-datetime", "2026-02-30T00:00:00.000"];
    const refused = await millrace(["groups", ...world.at, "--reset-offsets", "--group", "first", ...absent]);
    expect([refused.code, refused.error]).toEqual([1, expect.stringContaining("write a time that exists") as never]);
  }, 180_000);

  test("deletes offsets and groups", async () => {
    await topicWith("gone", 2);
    await consume("gone", "leavers", "--from-beginning", "--exit-at-end");
    expect(await groups("--delete-offsets", "--group", "leavers", "--topic", "gone:0")).toContain(
      "Successful",
    );
    await consume("gone", "leavers", "--from-beginning", "--exit-at-end");
    expect(await groups("--delete", "--group", "leavers")).toContain("('leavers') was successful");
    const again = await millrace(["groups", ...world.at, "--delete", "--group", "leavers"]);
    expect([again.code, again.error.split("\n").length]).toEqual([1, 2]);
    const described = await millrace(["groups", ...world.at, "--describe", "--group", "leavers"]);
    expect([described.code, described.error]).toEqual([
      1,
      expect.stringContaining("no group leavers") as never,
    ]);
  });
});

describe("transactions", () => {
  test("lists none, and says so of one that is not there", async () => {
    expect(await printed(["transactions", ...world.at, "list"])).toStartWith(
      "TransactionalId Coordinator ",
    );
    const { code, error } = await millrace([
      "transactions",
      ...world.at,
      "describe",
      "--transactional-id",
      "none",
    ]);
    expect([code, error.split("\n").length]).toEqual([1, 2]);
  });

  test("fences a producer's id, which is listed and described from then on", async () => {
    await printed([
      "transactions",
      ...world.at,
      "forceTerminateTransaction",
      "--transactional-id",
      "payments",
    ]);
    expect(await printed(["transactions", ...world.at, "list"])).toMatch(/payments +1 +\d+ +Empty\n/);
    const shown = await printed([
      "transactions",
      ...world.at,
      "describe",
      "--transactional-id",
      "payments",
    ]);
    expect(shown.split("\n")[1]).toMatch(/^\d+ +\d+ +Empty +60000 +None +None/);
  });

  test("describes the producers of a partition", async () => {
    await topicWith("produced", 1);
    const shown = await printed([
      "transactions",
      ...world.at,
      "describe-producers",
      "--topic",
      "produced",
      "--partition",
      "0",
    ]);
    expect(shown).toStartWith("ProducerId ProducerEpoch ");
    expect(
      await printed(["transactions", ...world.at, "find-hanging", "--topic", "produced"]),
    ).toStartWith("Topic Partition ");
  });
});

describe("dump", () => {
  /** Keys and values that `millrace dump` shows of an internal topic. */
  async function records(topic: string, decoder: string): Promise<string[]> {
    const folders = readdirSync(world.dataDir).filter((name) => name.startsWith(`${topic}-`));
    const files = folders.map((folder) => join(world.dataDir, folder, "00000000000000000000.log"));
    const out = await printed(["dump", decoder, "--skip-record-metadata", "--files", files.join(",")]);
    return out.split("\n").filter((line) => line.startsWith("| key: "));
  }

  test("shows the records of groups as kafka-dump-log does", async () => {
    await topicWith("shown", 3);
    await consume("shown", "lookers", "--from-beginning", "--exit-at-end");
    const classic = new Kafka({
      brokers: [`127.0.0.1:${world.broker.port}`],
      logLevel: logLevel.NOTHING,
    });
    const consumer = classic.consumer({ groupId: "classics" });
    const read = Promise.withResolvers<void>();
    await consumer.connect();
    await consumer.subscribe({ topic: "shown", fromBeginning: true });
    await consumer.run({ eachBatch: async () => read.resolve() });
    await read.promise;
    await consumer.disconnect();

    const all = await records("__consumer_offsets", "--offsets-decoder");
    const ofLookers = all.filter((line) => line.includes('"lookers"'));
    const offset = ofLookers.find((line) => line.startsWith('| key: {"type":"1",'));
    expect(offset).toStartWith(
      '| key: {"type":"1","data":{"group":"lookers","topic":"shown","partition":0}} ' +
        'payload: {"version":"4","data":{"offset":3,"leaderEpoch":-1,"metadata":"","commitTimestamp":',
    );
    expect(ofLookers.some((line) => line.endsWith(" payload: <DELETE>"))).toBe(true); // the member left
    expect(ofLookers.some((line) => line.includes('"type":"5"') && line.includes('["shown"]'))).toBe(
      true,
    );
    const member = all.find((line) => line.includes('"classics"') && line.includes('"memberId"'));
    expect(member).toContain('"subscription":{"topics":["shown"],"userData":""}');
    expect(member).toContain('"assignment":{"assignedPartitions":[{"topic":"shown","partitions":[0]}]');
  }, 180_000);

  test("shows those of transactions, without what is not set", async () => {
    const force = ["forceTerminateTransaction", "--transactional-id", "looked-at"];
    await printed(["transactions", ...world.at, ...force]);
    const all = await records("__transaction_state", "--transaction-log-decoder");
    const one = all.find((line) => line.includes("looked-at"))!;
    const [key, payload] = one.slice("| key: ".length).split(" payload: ");
    expect(JSON.parse(key!)).toEqual({ type: "0", data: { transactionalId: "looked-at" } });
    const { version, data } = JSON.parse(payload!) as { version: string; data: Record<string, unknown> };
    expect([version, data["transactionStatus"], data["transactionPartitions"]]).toEqual(["1", 0, null]);
    expect(Object.keys(data)).not.toContain("nextProducerId");
    const two = ["dump", "--offsets-decoder", "--transaction-log-decoder", "x.log"];
    expect((await millrace(two)).error).toContain("give one decoder");
  });
});
