/** Tests `millrace acls` against a broker with an authorizer. The unauthenticated client is a super user. */
import { afterEach, describe, expect, test } from "bun:test";
import { cliWorld, millrace, printed } from "../../support/cli/harness.ts";

const world = cliWorld({ authorizer: "acl", "super.users": "User:admin; User:ANONYMOUS" });

const acls = (...args: string[]) => printed(["acls", ...world.at, ...args]);

interface Told {
  readonly resourceType: string;
  readonly resourceName: string;
  readonly operation: string;
}

async function told(...args: string[]): Promise<string[]> {
  const found = JSON.parse(await acls("--list", "--json", ...args)) as Told[];
  return found.map(({ operation, resourceName, resourceType }) => `${resourceType} ${resourceName} ${operation}`);
}

afterEach(async () => {
  for (const flag of ["--topic", "--group", "--transactional-id"]) {
    await acls("--remove", "--force", "--resource-pattern-type", "match", flag, "x", flag, "events", flag, "logs-1");
  }
  await acls("--remove", "--force", "--cluster");
});

describe("acls", () => {
  test("adds, lists and removes, and prints what kafka-acls prints", async () => {
    const line = "\t(principal=User:alice, host=*, operation=READ, permissionType=ALLOW)\n";
    const resource = "for resource `ResourcePattern(resourceType=TOPIC, name=events, patternType=LITERAL)`:\n";
    const one = ["--topic", "events", "--allow-principal", "User:alice", "--operation", "Read"];
    expect(await acls("--add", ...one)).toBe(`Added ACLs ${resource}${line}\n`);
    expect(await acls("--list", "--topic", "events")).toBe(`Current ACLs ${resource}${line}\n`);
    expect(await acls("--list", "--principal", "User:bob")).toBe("");
    const refused = await millrace(["acls", ...world.at, "--remove", "--topic", "events"]);
    expect(refused).toMatchObject({ code: 1, out: `Would remove ACLs ${resource}${line}\n` });
    expect(refused.error).toContain("nothing was removed: give --force to remove this ACL");
    expect(await acls("--remove", ...one, "--force")).toBe(`Removed ACLs ${resource}${line}\n`);
    expect(await acls("--list")).toBe("");
  });

  test("gives producers and consumers what they need", async () => {
    const who = ["--allow-principal", "User:alice"];
    await acls("--add", ...who, "--producer", "--idempotent", "--topic", "x", "--transactional-id", "x");
    expect(await told()).toEqual([
      "TOPIC x CREATE",
      "TOPIC x DESCRIBE",
      "TOPIC x WRITE",
      "CLUSTER kafka-cluster IDEMPOTENT_WRITE",
      "TRANSACTIONAL_ID x DESCRIBE",
      "TRANSACTIONAL_ID x WRITE",
    ]);
    await acls("--add", ...who, "--consumer", "--topic", "events", "--group", "x");
    expect(await told("--topic", "events", "--group", "x")).toEqual([
      "TOPIC events DESCRIBE",
      "TOPIC events READ",
      "GROUP x READ",
    ]);
  });

  test("finds what affects a name", async () => {
    await acls("--add", "--allow-principal", "User:*", "--topic", "logs-", "--resource-pattern-type", "prefixed");
    await acls(
      "--add",
      "--deny-principal",
      "User:eve",
      "--deny-host",
      "10.0.0.1",
      "--topic",
      "*",
      "--operation",
      "write",
    );
    expect(await told("--topic", "logs-1")).toEqual([]);
    expect(await told("--topic", "logs-1", "--resource-pattern-type", "match")).toEqual([
      "TOPIC * WRITE",
      "TOPIC logs- ALL",
    ]);
  });

  test("warns of a name that is legal but looks like a pattern", async () => {
    const rule = ["acls", ...world.at, "--allow-principal", "User:a", "--group", "app-*"];
    const added = await millrace([...rule, "--add"]);
    expect(added).toMatchObject({ code: 0, error: expect.stringContaining("give app- as a prefix") as string });
    expect(await millrace([...rule, "--remove", "--force"])).toMatchObject({ code: 0, error: "" });
  });

  test("refuses what makes no rule, and says what to do", async () => {
    const cases: [string[], string][] = [
      [["--add", "--topic", "x"], "--allow-principal"],
      [["--add", "--allow-principal", "alice", "--topic", "x"], "User:alice"],
      [["--add", "--allow-principal", "User:alice"], "--topic"],
      [
        ["--add", "--allow-principal", "User:a", "--topic", "x", "--operation", "ClusterAction"],
        "means nothing for a topic",
      ],
      [["--add", "--allow-principal", "User:a", "--topic", "x", "--operation", "Eat"], "DescribeConfigs"],
      [["--add", "--allow-principal", "User:a", "--topic", "x", "--resource-pattern-type", "match"], "prefixed"],
      [["--add", "--allow-principal", "User:a", "--consumer", "--topic", "x"], "--group"],
      [["--add", "--deny-principal", "User:a", "--topic", "events*"], "give events as a prefix"],
      [["--add", "--deny-principal", "user:bob", "--topic", "x"], "write User:bob"],
      [["--add", "--deny-principal", "User:a", "--deny-host", "localhost", "--topic", "x"], "write 127.0.0.1"],
      [["--add", "--list"], "exactly one of"],
    ];
    for (const [args, advice] of cases) {
      const { code, error } = await millrace(["acls", ...world.at, ...args]);
      expect({ code, error, args }).toMatchObject({ code: 1, error: expect.stringContaining(advice) as string });
    }
  });
});
