/** The CLI suggests the intended name for a mistyped one. */
import { beforeAll, expect, test } from "bun:test";
import { cliWorld, millrace, printed } from "../../support/cli/harness.ts";

const world = cliWorld();

beforeAll(() => printed(["topics", ...world.at, "--create", "--topic", "orders"]));

test.each([
  ["topic", "topics"],
  ["help consmue", "consume"],
  ["kafka-topics.sh", "topics"],
  ["consumer-groups", "groups"],
  ["topics AT --lsit", "--list"],
  ["topics AT --list --bootstrap-servers=x", "--bootstrap-server"],
  ["topics AT -list", "--list"],
  ["consume AT --consumer.config c", "--command-config"],
  ["cluster AT remvoe 3", "remove"],
  ["quorum AT descibe", "describe"],
  ["features AT descibe", "describe"],
  ["transactions AT descibe", "describe"],
  ["topics AT --create --topic t --config retension.ms=1", "retention.ms"],
  ["configs AT --alter --topic orders --add-config cleanup_policy=compact", "cleanup.policy"],
  ["configs AT --alter --group g --add-config consumer.session.timeout=50000", "consumer.session.timeout.ms"],
  ["configs AT --alter --client-metrics m --add-config intervall.ms=5000", "interval.ms"],
  ["configs AT --alter --user u --add-config producer.byte.rate=5000", "producer_byte_rate"],
  ["configs AT --describe --entity-type topic", "topics"],
])("%s", async (line, meant) => {
  const { code, error } = await millrace(line.split(" ").flatMap((word) => (word === "AT" ? world.at : [word])));
  expect(error).toContain(`did you mean ${meant}?`);
  expect([code, error.split("\n").length]).toEqual([1, 2]);
});

test("deleting a config that does not exist is not passed over in silence", async () => {
  const remove = ["configs", ...world.at, "--alter", "--topic", "orders", "--delete-config"];
  expect((await millrace([...remove, "retension.ms"])).error).toContain("did you mean retention.ms?");
  expect(await millrace([...remove, "retention.ms"])).toMatchObject({ code: 0, error: "" });
});
