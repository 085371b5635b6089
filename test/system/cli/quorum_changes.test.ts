/** `millrace quorum` adds and removes voters. */
import { afterAll, expect, test } from "bun:test";
import { freePort } from "../../support/programs/process.ts";
import { WholeNode, Nodes, eventually } from "../../support/node/nodes.ts";
import { millrace, printed } from "../../support/cli/harness.ts";

const nodes = new Nodes(["broker,controller", "broker,controller", "broker,controller"]);
const port = freePort();
const newcomer = new WholeNode(
  nodes.root,
  { id: 4, role: "controller", port, controllerPort: port },
  {
    "controller.quorum.bootstrap.servers": nodes.all
      .map(({ controllerPort }) => `127.0.0.1:${controllerPort}`)
      .join(","),
    "controller.listener.names": "CONTROLLER",
  },
);
afterAll(async () => {
  await newcomer.kill();
  await nodes.remove();
});

test("a controller is added on its own machine, and another removed", async () => {
  await nodes.startAll();
  const at = ["--bootstrap-server", nodes.all.map((node) => `127.0.0.1:${node.port}`).join(",")];
  const voters = async () => {
    const { voters: all } = JSON.parse(await printed(["quorum", "describe", "--status", "--json", ...at])) as {
      voters: { id: number }[];
    };
    return all.map(({ id }) => id).toSorted();
  };
  const add = ["quorum", "add-controller", "--config", newcomer.config, ...at];
  expect((await millrace(add)).code).toBe(1); // the set is fixed as yet
  expect(await printed(["quorum", "upgrade", ...at])).toBe("controllers can be added and removed from now on\n");
  await newcomer.start();
  await eventually(
    () => millrace(add),
    ({ code }) => code === 0,
  );
  expect(await voters()).toEqual([1, 2, 3, 4]);
  const remove = ["quorum", "remove-controller", ...at, "--controller-id"];
  expect((await millrace([...remove, "9"])).error).toContain("no voter has this id");
  await nodes.node(3).stop();
  await eventually(
    () => millrace([...remove, "3"]),
    ({ code }) => code === 0,
  );
  expect(await voters()).toEqual([1, 2, 4]);
}, 300_000);
