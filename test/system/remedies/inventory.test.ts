/** Keeps the lists of remedies complete and true. */
import { expect, test } from "bun:test";
import type { Command } from "../../../engine/tools/shell/command.ts";
import { readPage } from "../../support/docs/pages.ts";
import { manual } from "../../support/remedies/advice.ts";
import { MESSAGES, USAGE_ONLY } from "../../support/remedies/message_inventory.ts";
import { COMMAND_MODULES, allMessages, namesCommandOrFlag } from "../../support/remedies/messages.ts";
import { PROCEDURES, RECOVERY_HEADINGS } from "../../support/remedies/procedure_inventory.ts";
import { literalsIn } from "../../support/remedies/string_literals.ts";

/** The flags of `millrace` itself, and those of Bun, systemd-notify and old Kafka tools. */
const FOREIGN_FLAGS = ["help", "version", "hot", "ready", "zookeeper", "allow-ffi"];

const messages = allMessages();
const naming = messages.filter((message) => !message.isHelp && namesCommandOrFlag(message));

const commands = new Map<string, Command>();
for (const [name, path] of COMMAND_MODULES) {
  const exported = Object.values((await import(`../../../engine/cli/${path}`)) as Record<string, Command>);
  commands.set(
    name,
    exported.find((each) => each.name === name && "flags" in each)!,
  );
}

test("string literals are found in templates and sums, but not in comments or patterns", () => {
  const source = 'a("one " +\n `two ${b ? "in" : c({})}`); // "no"\nx = /"/; y = 4 / 2; /* `no` */ z = \'it\\\'s\';';
  expect(literalsIn(source).map(({ text }) => text)).toEqual(["one two ${}", "in", "it's"]);
});

test("every message that names a command or a flag is in test/support/remedies/message_inventory.ts", () => {
  const unlisted = naming.filter(
    ({ file, text }) =>
      !USAGE_ONLY.some((folder) => file.startsWith(folder)) &&
      !MESSAGES.some(([listed, part]) => listed === file && text.includes(part)),
  );
  expect(unlisted.map(({ file, text }) => `${file}: ${text}`)).toEqual([]);
});

test("every listed message still exists", () => {
  const gone = MESSAGES.filter(
    ([file, part]) => !naming.some((each) => each.file === file && each.text.includes(part)),
  );
  expect(gone).toEqual([]);
});

test("every section about recovery is in test/support/remedies/procedure_inventory.ts", () => {
  const listed = PROCEDURES.map(([page, heading]) => `${page}: ${heading}`);
  const wanted = RECOVERY_HEADINGS.flatMap(([page, from]) => {
    const text = readPage(`docs/${page}`);
    const headings = text.slice(text.indexOf(from)).matchAll(/^##+ (.*)/gm);
    return Array.from(headings, ([, heading]) => `${page}: ${heading}`);
  });
  expect(wanted.filter((each) => !listed.includes(each))).toEqual([]);
  for (const [page, heading] of PROCEDURES) expect(manual(page, heading)).not.toBe("");
});

test("every listed test exists", () => {
  const missing = [...MESSAGES, ...PROCEDURES].filter(
    ([, , coverage]) => "file" in coverage && !readPage(`test/${coverage.file}`).includes(coverage.title),
  );
  expect(missing).toEqual([]);
});

test("every command that a message or a recovery procedure names exists, and has the flags that follow it", () => {
  const texts = [...messages.map(({ text }) => text), ...PROCEDURES.map(([page, heading]) => manual(page, heading))];
  const wrong = texts
    .flatMap((text) => [...text.matchAll(/(?<=`|npx |^ *)millrace ([a-z][a-z-]*)([^`|\n]*)/gm)])
    .filter(([line, name, rest]) => {
      const command = commands.get(name!);
      // Without backticks, the text may be a sentence about the product.
      if (command === undefined) return texts.some((text) => text.includes(`\`${line}\``));
      return [...rest!.matchAll(/ --([a-z-]+)/g)].some(([, flag]) => flag !== "help" && !(flag! in command.flags));
    });
  expect(wrong.map(([line]) => line)).toEqual([]);
});

test("every flag that a message names is a flag of some command", () => {
  const known = new Set([...FOREIGN_FLAGS, ...commands.values().flatMap(({ flags }) => Object.keys(flags))]);
  const unknown = messages
    // Kafka's scripts and the benchmarks' programs have flags of their own.
    .filter(({ file }) => !/^(cli\/kafka_scripts|tools\/bench|packaging)\//.test(file))
    .flatMap(({ file, text }) =>
      Array.from(text.matchAll(/(?<=^|[ `(])--([a-z]+(?:-[a-z]+)*)(?![\w-]|\.\w)/g), ([, flag]) => ({
        file,
        flag: flag!,
      })),
    )
    .filter(({ flag }) => !known.has(flag));
  expect(unknown).toEqual([]);
});
