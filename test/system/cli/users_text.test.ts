/** The CLI escapes client-supplied names and values, so that terminals and spreadsheets treat them as plain text. */
import { beforeAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "../../../engine/cluster/client/cluster.ts";
import { commit } from "../../../engine/tools/client/group_commit.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { cliWorld, MAIN, millrace, printed } from "../../support/cli/harness.ts";

const world = cliWorld({
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1",
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS",
});
const ODD = "a\nFAKE\r\u001b[31m\u009b\u202e";
const SHOWN = "a\\nFAKE\\r\\u001b[31m\\u009b\\u202e";
const GROUPS = [
  ODD,
  SHOWN,
  '=HYPERLINK("http://x","y")',
  "'=1",
  "=1",
  "+1",
  "-1",
  "@x",
  " =1",
  "\t1",
  "team, east",
  "n\0l",
  "",
  "plain",
];
const groups = (...args: string[]) => printed(["groups", ...world.at, ...args]);
const VALUE = "red\u001b[31m\r\u009b\tgrün";

async function commitAll(offsetOf: (index: number) => number): Promise<void> {
  const cluster = await Cluster.connect(world.at[1]!, "test");
  for (const [index, group] of GROUPS.entries()) {
    await commit({ clock: new SystemClock(), cluster }, group, [
      { topic: "-odd", partition: 0, offset: offsetOf(index) },
    ]);
  }
  cluster.close();
}

beforeAll(async () => {
  await printed(["produce", ...world.at, "--topic=-odd"], "x\n".repeat(GROUPS.length));
  await printed(["produce", ...world.at, "--topic", "values", "-H", `${ODD}=1`], `${VALUE}\n`);
  await commitAll((index) => index);
});

function expectText(output: string): void {
  expect(output).toContain(SHOWN);
  expect(output).not.toMatch(/^FAKE|[^\P{Cc}\n\t]|\u202e/mu);
}

test.each([
  [["--list"]],
  [["--list", "--state"]],
  [["--describe", "--group", ODD]],
  [["--describe", "--members", "--group", ODD]],
  [["--reset-offsets", "--all-groups", "--all-topics", "--to-current"]],
  [["--describe", "--group", `${ODD} absent`]],
  [["--delete", "--group", `${ODD} absent`]],
])("groups %j", async (args) => {
  const { error, out } = await millrace(["groups", ...world.at, ...args]);
  expectText(out + error);
});

test("JSON has the exact name, and no control character", async () => {
  const json = await groups("--list", "--json");
  expectText(json);
  expect((JSON.parse(json) as { groupId: string }[]).map(({ groupId }) => groupId).sort()).toEqual(GROUPS.toSorted());
});

test("transactions", async () => {
  expectText(await printed(["transactions", ...world.at, "forceTerminateTransaction", "--transactional-id", ODD]));
  expectText(await printed(["transactions", ...world.at, "list"]));
});

test("acls", async () => {
  expectText(
    await printed([
      "acls",
      ...world.at,
      "--add",
      "--allow-principal",
      `User:${ODD}`,
      "--operation",
      "Read",
      "--group",
      ODD,
    ]),
  );
  expectText(await printed(["acls", ...world.at, "--list"]));
});

test.each([
  ["clients", "producer_byte_rate=1000000"],
  ["groups", "consumer.session.timeout.ms=50000"],
  ["client-metrics", `metrics=${ODD.replace("[", "")}`],
])("configs of %s", async (type, config) => {
  const entity = ["configs", ...world.at, "--entity-type", type];
  expectText(await printed([...entity, "--alter", "--entity-name", ODD, "--add-config", config]));
  expectText(await printed([...entity, "--describe"]));
});

test("dump", async () => {
  const segment = (folder: string) => join(world.dataDir, folder, "00000000000000000000.log");
  expectText(await printed(["dump", "--print-data-log", segment("values-0")]));
  expectText(await printed(["dump", "--offsets-decoder", segment("__consumer_offsets-0")]));
});

test("consume escapes values on a terminal, and not in a pipe", async () => {
  const args = ["consume", ...world.at, "--topic", "values", "--from-beginning", "-e"];
  expect(await printed(args)).toBe(`${VALUE}\n`);
  const chunks: Buffer[] = [];
  const closed = Promise.withResolvers<void>();
  const child = Bun.spawn([process.execPath, MAIN, ...args], {
    terminal: { data: (_terminal, bytes) => void chunks.push(Buffer.from(bytes)), exit: () => closed.resolve() },
  });
  await Promise.all([child.exited, closed.promise]);
  expect(Buffer.concat(chunks).toString()).toBe("red\\u001b[31m\\r\\u009b\tgrün\r\n");
});

test("an export has no formula, and --from-file takes it back for all groups or for one", async () => {
  const current = ["--reset-offsets", "--all-groups", "--all-topics", "--to-current", "--export"];
  const exported = await groups(...current);
  expectText(exported);
  expect(exported).toContain("\nplain,");
  expect(exported).not.toMatch(/(^|,)"?\s*[=+@-]/m);
  const file = join(world.root, "offsets.csv");
  writeFileSync(file, exported);
  await commitAll(() => 0);
  await groups("--reset-offsets", "--all-groups", "--from-file", file, "--execute");
  expect(await groups(...current)).toBe(exported);
  const one = await millrace([
    "groups",
    ...world.at,
    "--reset-offsets",
    "--group",
    "=1",
    "--from-file",
    file,
    "--json",
  ]);
  expect(one.error).toContain("lines of groups that are not reset are left out");
  expect(JSON.parse(one.out)).toEqual([{ group: "=1", topic: "-odd", partition: 0, offset: GROUPS.indexOf("=1") }]);
});
