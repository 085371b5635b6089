/** Tests cluster commands on a single node. test/external/foreign/kafka/operators.check.ts uses several nodes. */
import { beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { movesOf } from "../../../engine/tools/admin/replicas/reassign_execute.ts";
import { throttledReplicas } from "../../../engine/tools/admin/replicas/replication_throttles.ts";
import { cliWorld, millrace, printed } from "../../support/cli/harness.ts";

const world = cliWorld();

beforeAll(() => printed(["topics", ...world.at, "--create", "--topic", "moved", "--partitions", "2"]));

function file(name: string, value: unknown): string {
  const path = join(world.root, name);
  writeFileSync(path, typeof value === "string" ? value : JSON.stringify(value));
  return path;
}

const partition = (partition: number, replicas: readonly number[], more = {}) => ({
  topic: "moved",
  partition,
  replicas,
  ...more,
});

describe("reassign", () => {
  const reassign = (...args: string[]) => printed(["reassign", ...world.at, ...args]);

  test("proposes a file that can be executed, verified and cancelled", async () => {
    const topics = file("topics.json", { version: 1, topics: [{ topic: "moved" }] });
    const generate = ["--generate", "--topics-to-move-json-file", topics, "--broker-list", "1"];
    const proposed = await reassign(...generate, "--json");
    expect(JSON.parse(proposed)).toEqual({
      version: 1,
      partitions: [partition(0, [1], { log_dirs: ["any"] }), partition(1, [1], { log_dirs: ["any"] })],
    });
    const current = proposed.trimEnd().replaceAll("any", world.dataDir);
    expect(await reassign(...generate)).toBe(
      `Current partition replica assignment\n${current}\n\nProposed partition reassignment configuration\n${proposed}`,
    );
    const plan = ["--reassignment-json-file", file("plan.json", proposed)];
    const executed = await reassign("--execute", ...plan, "--throttle", "5000000");
    expect(executed).toContain(`Current partition replica assignment\n\n${current}\n\nSave this`);
    expect(executed).toContain("The inter-broker throttle limit was set to 5000000 B/s\n");
    expect(executed).toEndWith("Successfully started partition reassignments for moved-0,moved-1\n");
    const configs = ["configs", ...world.at, "--describe", "--topic", "moved"];
    expect(await printed(configs)).toContain("leader.replication.throttled.replicas=0:1,1:1 ");
    expect(await reassign("--list")).toBe("No partition reassignments found.\n");
    expect(await reassign("--verify", ...plan)).toBe(
      "Status of partition reassignment:\n" +
        "Reassignment of partition moved-0 is completed.\nReassignment of partition moved-1 is completed.\n" +
        "Clearing broker-level throttles on broker 1\nClearing topic-level throttles on topic moved\n",
    );
    expect(await printed(configs)).not.toContain("throttled");
    expect(await reassign("--cancel", ...plan, "--preserve-throttles")).toBe(
      "None of the specified partition reassignments are active.\nNone of the specified partition moves are active.\n",
    );
  });

  test("tells directories, and replicas that are not where the file has them", async () => {
    const plan = file("elsewhere.json", {
      partitions: [partition(0, [1], { log_dirs: [world.dataDir] }), partition(1, [2, 1])],
    });
    const out = await reassign("--verify", "--reassignment-json-file", plan, "--preserve-throttles");
    expect(out).toContain("partition moved-1, but replica set is 1 rather than 2,1.\n");
    expect(out).toContain("Reassignment of replica moved-0-1 completed successfully.\n");
  });

  test("takes what --generate and --execute print as the file", async () => {
    const plan = (replicas: readonly number[]) => JSON.stringify({ version: 1, partitions: [partition(0, replicas)] });
    const wantedBy = async (text: string) => {
      const out = await reassign("--verify", "--json", "--reassignment-json-file", file("printed.txt", text));
      return (JSON.parse(out) as { partitions: { wanted: number[] }[] }).partitions.map(({ wanted }) => wanted);
    };
    const current = `Current partition replica assignment\r\n${plan([2])}\r\n\r\n`;
    expect(await wantedBy(`${current}Proposed partition reassignment configuration\r\n${plan([3])}\r\n`)).toEqual([
      [3],
    ]);
    await expect(wantedBy(current)).rejects.toThrow("only the current assignment");
    const topics = file("topics.json", { version: 1, topics: [{ topic: "moved" }] });
    const generated = await reassign("--generate", "--topics-to-move-json-file", topics, "--broker-list", "1");
    const executed = await reassign("--execute", "--reassignment-json-file", file("generated.txt", generated));
    expect(await wantedBy(executed)).toEqual([[1], [1]]);
  });

  test("names a topic or partition that does not exist, and leaves the throttles", async () => {
    const plan = (...partitions: unknown[]) => ["--reassignment-json-file", file("typo.json", { partitions })];
    await reassign("--execute", ...plan(partition(0, [1])), "--throttle", "5000000");
    const typo = plan(partition(0, [1]), partition(1, [1], { topic: "movde" }), partition(7, [1]));
    for (const action of [["--verify"], ["--verify", "--json"], ["--cancel"], ["--execute"]]) {
      const { code, error } = await millrace(["reassign", ...world.at, ...action, ...typo]);
      expect(error).toContain("there is no topic movde (did you mean moved?)");
      expect(error).toContain("there is no partition moved-7");
      expect(code).toBe(1);
    }
    for (const entity of [
      ["--topic", "moved"],
      ["--broker", "1"],
    ]) {
      expect(await printed(["configs", ...world.at, "--describe", ...entity])).toContain(
        "leader.replication.throttled",
      );
    }
    await reassign("--verify", ...plan(partition(0, [1])));
  });

  const execute = (value: unknown) => ["--execute", "--reassignment-json-file", file("bad.json", value)];
  const partitions =
    (...list: unknown[]) =>
    () =>
      execute({ version: 1, partitions: list });
  test.each([
    ["two actions", () => ["--list", "--execute"], "exactly one of"],
    ["another action's flag", () => ["--list", "--throttle", "5"], "--throttle goes with --execute"],
    ["no file", () => ["--execute"], "--reassignment-json-file is missing"],
    ["what is no JSON", () => execute("{"), "JSON"],
    ["another version", () => execute({ version: 2, partitions: [] }), "version 2"],
    ["no partitions", () => execute({ partitions: [] }), "is empty"],
    ["no replicas", partitions(partition(0, [])), "moved-0 has no replicas"],
    ["a broker twice", partitions(partition(0, [1, 1])), "broker 1 twice"],
    ["a partition twice", partitions(partition(0, [1]), partition(0, [1])), "moved-0 is named twice"],
    ["too few directories", partitions(partition(0, [1], { log_dirs: [] })), "log_dirs"],
    ["an unknown broker", partitions(partition(0, [7])), "there is no broker 7"],
    ["an unknown partition", partitions(partition(9, [1])), "there is no partition moved-9"],
  ])("refuses %s in one line", async (_what, args, reason) => {
    const { code, error } = await millrace(["reassign", ...world.at, ...args()]);
    expect([code, error.split("\n").length]).toEqual([1, 2]);
    expect(error).toContain(reason);
  });

  test("throttles what moves: who has the records, and who copies them", () => {
    const underWay = [{ ...partition(0, [1, 2, 3]), addingReplicas: [3], removingReplicas: [1] }];
    const before = [partition(0, [1, 2, 3]), partition(1, [1, 2])];
    const moves = movesOf(underWay, before, [partition(0, [4, 2]), partition(1, [2, 3])]);
    expect(throttledReplicas(moves)).toEqual({
      "leader.replication.throttled.replicas": "0:1,0:2,1:1,1:2",
      "follower.replication.throttled.replicas": "0:4,1:3",
    });
  });
});

describe("elect-leaders", () => {
  const elect = (...args: string[]) => millrace(["elect-leaders", ...world.at, ...args]);
  const preferred = ["--election-type", "preferred"];

  test("tells what was elected, and what was not", async () => {
    expect(await elect(...preferred, "--all-topic-partitions")).toMatchObject({
      code: 0,
      out: "No partition needs this election.\n",
    });
    const plan = file("elect.json", {
      partitions: [
        { topic: "moved", partition: 0 },
        { topic: "moved", partition: 1 },
      ],
    });
    expect(await elect(...preferred, "--path-to-json-file", plan)).toMatchObject({
      code: 0,
      out: "Valid replica already elected for partitions moved-0, moved-1\n",
    });
    const { code, out } = await elect("--election-type", "UNCLEAN", "--topic", "moved", "--partition", "5");
    expect(code).toBe(1);
    expect(out).toStartWith("Error completing leader election (UNCLEAN) for partition: moved-5: ");
  });

  test.each([
    ["no type", ["--all-topic-partitions"], "--election-type is missing"],
    ["an unknown type", ["--election-type", "clean", "--all-topic-partitions"], "preferred or unclean"],
    ["nothing to elect for", preferred, "exactly one of"],
    ["a topic without its partition", [...preferred, "--topic", "moved"], "--partition is missing"],
  ])("refuses %s", async (_what, args, reason) => {
    const { code, error } = await elect(...args);
    expect(code).toBe(1);
    expect(error).toContain(reason);
  });
});

describe("quorum", () => {
  const quorum = (...args: string[]) => printed(["quorum", ...world.at, "describe", ...args]);

  test("describes its status and its nodes", async () => {
    const status = await quorum("--status");
    expect(status).toMatch(/^ClusterId: {14}\S{22}\nLeaderId: {15}1\nLeaderEpoch: +\d+\nHighWatermark: +\d+\n/);
    expect(status).toEndWith(
      "MaxFollowerLag:         0\nMaxFollowerLagTimeMs:   0\n" +
        'CurrentVoters:          [{"id": 1}]\nCurrentObservers:       []\n',
    );
    const [head, leader] = (await quorum("--replication", "--human-readable")).split("\n");
    expect(head).toMatch(/^NodeId DirectoryId +LogEndOffset Lag LastFetchTimestamp LastCaughtUpTimestamp Status$/);
    expect(leader).toMatch(/^1 +A{22} +\d+ +0 +\d+ ms ago +\d+ ms ago +Leader$/);
    expect(JSON.parse(await quorum("--replication", "--json"))).toMatchObject({ leaderId: 1, observers: [] });
  });

  test("refuses two views at once", async () => {
    const { code, error } = await millrace(["quorum", ...world.at, "describe", "--status", "--replication"]);
    expect([code, error]).toEqual([1, "millrace: give exactly one of --status and --replication\n"]);
  });
});

describe("topics", () => {
  const topics = (...args: string[]) => printed(["topics", ...world.at, ...args]);
  const describeAll = (...args: string[]) => topics("--describe", "--exclude-internal", ...args);

  test("puts replicas where it is told to", async () => {
    await topics("--create", "--topic", "placed", "--replica-assignment", "1,1");
    await topics("--alter", "--topic", "placed", "--partitions", "3", "--replica-assignment", "1,1,1");
    expect(await describeAll("--topic", "placed")).toContain("\tPartitionCount: 3\tReplicationFactor: 1\t");
  });

  test("reports partitions that are not as they should be, and topics with configs", async () => {
    await topics("--create", "--topic", "tuned", "--config", "min.insync.replicas=2");
    const tuned = "\tTopic: tuned\tPartition: 0\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: \tLastKnownElr: \n";
    expect(await describeAll("--under-min-isr-partitions")).toBe(tuned);
    expect(await describeAll("--at-min-isr-partitions")).not.toContain("tuned");
    expect(await describeAll("--at-min-isr-partitions", "--topic", "moved")).toContain("Partition: 1");
    expect(await describeAll("--under-replicated-partitions", "--unavailable-partitions")).toBe("");
    expect(await describeAll("--topics-with-overrides")).toMatch(
      /^Topic: tuned\t.*\tConfigs: min\.insync\.replicas=2\n$/,
    );
  });

  test.each([
    ["letters for brokers", ["--create", "--replica-assignment", "a:b"], "1:2,2:3"],
    ["a broker twice", ["--create", "--replica-assignment", "1:1"], "broker 1 twice"],
    ["uneven partitions", ["--create", "--replica-assignment", "1,1:2"], "another number of replicas"],
    ["a count beside it", ["--create", "--replica-assignment", "1", "--partitions", "1"], "leave out --partitions"],
    ["too few to alter", ["--alter", "--replica-assignment", "1", "--partitions", "3"], "all 3"],
    ["reports on both", ["--describe", "--topics-with-overrides", "--unavailable-partitions"], "one of them"],
  ])("refuses %s", async (_what, args, reason) => {
    const { code, error } = await millrace(["topics", ...world.at, "--topic", "moved", ...args]);
    expect([code, error.split("\n").length]).toEqual([1, 2]);
    expect(error).toContain(reason);
  });
});

test("cluster tells of a node that is alone", async () => {
  const { nodes, risks } = JSON.parse(await printed(["cluster", ...world.at, "--json"])) as Record<string, unknown[]>;
  expect(nodes).toEqual([expect.objectContaining({ id: 1, isInService: true, controller: "active" })]);
  expect(risks).toEqual([]);
  expect(await printed(["cluster", ...world.at])).toEndWith("\nNothing is at risk.\n");
});
