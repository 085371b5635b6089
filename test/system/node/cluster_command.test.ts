/** `millrace cluster`, and the advice that it gives, on a cluster that loses a broker. */
import { afterAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { millrace, printed } from "../../support/cli/harness.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";

const TIMEOUT_MS = 300_000;
const nodes = new Nodes(["broker,controller", "broker,controller", "broker,controller"]);
const apart = new Nodes(["broker", "broker,controller", "broker"]);
afterAll(() => Promise.all([nodes.remove(), apart.remove()]));

test(
  "tells who leads, what is at risk, and what to do",
  async () => {
    await nodes.startAll();
    const at = ["--bootstrap-server", `127.0.0.1:${nodes.node(1).port}`];
    const cluster = (...args: string[]) => millrace(["cluster", ...at, ...args]);
    await printed(["topics", ...at, "--create", "--topic", "orders", "--replication-factor", "1"]);
    const risky = await eventually(
      () => cluster(),
      ({ out }) => out.includes("orders-0"),
    );
    expect(risky).toMatchObject({ code: 0, error: "" });
    expect(risky.out).toContain("partition orders-0 has one replica");
    expect(risky.out).toContain("-> for each topic `millrace topics --alter --topic orders --replication-factor 3`");

    const alter = ["topics", ...at, "--alter", "--topic", "orders", "--replication-factor"];
    expect(await printed([...alter, "3"])).toBe(
      "Changing 1 partition: `millrace cluster` shows when all are in sync.\n",
    );
    const well = await eventually(
      () => cluster(),
      ({ out }) => out.includes("Nothing is at risk."),
    );
    expect(well.out).toMatch(
      /^node address +broker +controller leads replicas in sync\n1 +127\.0\.0\.1:\d+ in service/m,
    );
    expect(await printed([...alter, "3"])).toBe("Every partition has 3 already.\n");
    expect((await millrace([...alter, "4"])).error).toContain("--replication-factor 4: only 3 brokers are in service");

    await nodes.node(3).kill();
    const told = await eventually(
      () =>
        cluster("--json").then(
          ({ out }) =>
            JSON.parse(out) as {
              nodes: { id: number; isInService: boolean; controller: string }[];
              risks: { what: string; advice: string }[];
            },
        ),
      ({ nodes: [, , third], risks }) =>
        third!.isInService === false && third!.controller === "silent" && risks.length === 2,
    );
    expect(told.risks.map(({ advice }) => advice)).toEqual(["start node 3", "start node 3"]);
    await nodes.node(2).kill();
    const down = await eventually(
      () => cluster(),
      ({ code }) => code === 1,
    );
    expect(down.out).toContain("down: there is no active controller");
    expect(down.out).not.toMatch(/catching up|--replace|cluster remove/);
    expect(down.out).toContain("millrace quorum rescue");
    await nodes.node(1).kill();
  },
  TIMEOUT_MS,
);

test(
  "a throttled reassignment moves replicas away from a dead broker",
  async () => {
    await apart.startAll();
    const at = ["--bootstrap-server", `127.0.0.1:${apart.node(2).port}`];
    await printed(["topics", ...at, "--create", "--topic", "away", "--replica-assignment", "2:1"]);
    await apart.node(1).kill();
    const { out } = await eventually(
      () => millrace(["cluster", ...at]),
      (told) => told.out.includes("not there"),
    );
    expect(out).toContain(`--join 127.0.0.1:${apart.node(2).port} --replace 1`);

    const plan = join(apart.root, "plan.json");
    const writePlan = (replicas: number[]) =>
      writeFileSync(plan, JSON.stringify({ partitions: [{ topic: "away", partition: 0, replicas }] }));
    const reassign = ["reassign", ...at, "--reassignment-json-file", plan];
    writePlan([2, 1]);
    expect((await millrace([...reassign, "--execute"])).code).toBe(0);
    writePlan([2, 1, 7]);
    expect((await millrace([...reassign, "--execute"])).error).toContain("there is no broker 7 in service");
    writePlan([2, 3]);
    const executed = await millrace([...reassign, "--execute", "--throttle", "5000000"]);
    expect(executed.error).toContain("broker 1 is not in service");
    expect(executed.code).toBe(0);
    const rates = () => printed(["configs", ...at, "--describe", "--broker", "3"]);
    await eventually(rates, (text) => text.includes("follower.replication.throttled.rate=5000000"));
    await eventually(
      () => printed([...reassign, "--verify"]),
      (text) => text.includes("away-0 is completed"),
    );
    await eventually(rates, (text) => !text.includes("throttled"));
  },
  TIMEOUT_MS,
);
