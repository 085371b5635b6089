/** What the image adds to a `serve` command of the user's own, and the topics that it can declare. */
import { expect, test } from "bun:test";
import { parseDeclaredTopics } from "../../../engine/cli/serve/declared_topics.ts";
import { withImageFlags } from "../../../engine/tools/images/image_flags.ts";
import { serveCommand } from "../../../engine/cli/serve/serve.ts";
import { parseCommand } from "../../../engine/tools/shell/command.ts";
import { IN_IMAGE, fakeHost } from "../../support/cli/fake_host.ts";

function resulting(line: string, files: Record<string, string> = {}, isFree = true): string {
  const typed = parseCommand(serveCommand, line.split(" ")).flags;
  const flags = withImageFlags(typed, fakeHost(IN_IMAGE, files), "ANY", () => isFree);
  const ports = ["metrics-port", "health-port", "page-port"].map((name) => flags.text(name) ?? "-");
  return [flags.switch("from-environment") ? "variables" : "-", ...ports].join(" ");
}

test.each([
  ["--flush os", "variables ANY:9644 - ANY:9480"],
  ["--config file", "- ANY:9644 - -"],
  ["--metrics-port 7071 --page-port off", "variables ANY:7071 ANY:9644 off"],
  ["--health-port 9644", "variables - ANY:9644 ANY:9480"],
  ["--host node --metrics-port 9644", "variables 9644 - ANY:9480"],
])("serve %s", (line, expected) => {
  expect(resulting(line)).toBe(expected);
});

test("data in the working directory, and ports in use, are left alone", () => {
  expect(resulting("--flush os", { "./data/meta.properties": "" })).toBe("- ANY:9644 - -");
  expect(resulting("--flush os", {}, false)).toBe("variables - - -");
});

test.each([
  ['"a:3:2, b:1:1:compact,c"', ",", ["a 3 2", "b 1 1 compact", "c -1 -1"]],
  ["a:1:1:compact,delete;b:2", ";", ["a 1 1 compact,delete", "b 2 -1"]],
  ["a:1:1\nb:1:1\n", "$'\\n'", ["a 1 1", "b 1 1"]],
])("the declared topics %p", (text, separator, expected) => {
  const topics = parseDeclaredTopics("LIST", text, separator).map((topic) =>
    [topic.name, topic.numPartitions, topic.replicationFactor, ...topic.configs.map(({ value }) => value)].join(" "),
  );
  expect(topics).toEqual(expected);
});

test.each(["a:0:1", "a:1:1:shred", "a/b:1:1", ":1:1", "a,a"])("the declaration %s is refused", (text) => {
  expect(() => parseDeclaredTopics("LIST", text)).toThrow(/^LIST: /);
});
