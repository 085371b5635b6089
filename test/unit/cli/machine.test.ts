import { describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { watchLoop } from "../../../engine/cli/serve/loop_watch.ts";
import { brokerCount, planMachine } from "../../../engine/cli/serve/machine/machine_plan.ts";
import { WHOLE_MACHINE } from "../../../engine/cli/serve/node_start.ts";
import { parseBrokerConfig } from "../../../engine/core/config/broker_config.ts";
import { autoBrokerCount } from "../../../engine/core/config/machine_config.ts";
import { Lifetime } from "../../../engine/io/async/lifetime.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { Exposition, encodeLabels, joinScrapes } from "../../../engine/server/metrics/exposition.ts";
import { Flags } from "../../../engine/tools/shell/command.ts";
import { ensureFormatted } from "../../../engine/tools/shell/node_directory.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const MIB = 1024 * 1024;

test("auto is one broker for every four CPUs and 512 MiB, and never fewer than the directory has", () => {
  expect([1, 7, 8, 18, 1_024].map((cpus) => autoBrokerCount(cpus, Infinity))).toEqual([1, 1, 2, 4, 64]);
  expect([100, 1_023, 2_048].map((mib) => autoBrokerCount(48, mib * MIB))).toEqual([1, 1, 4]);
  expect(autoBrokerCount(48, 5_000 * MIB, 1_024 * MIB)).toBe(2);
  expect([brokerCount("auto", 1, 3, Infinity), brokerCount("2", 16, 3, Infinity)]).toEqual([3, 2]);
});

test("a higher count is refused if its processes alone would exceed the memory limit", () => {
  expect([brokerCount("5", 1, 1, 512 * MIB), brokerCount("6", 1, 6, 512 * MIB)]).toEqual([5, 6]);
  expect(() => brokerCount("6", 1, 1, 512 * MIB)).toThrow("6 brokers need at least 600");
});

test("joined scrapes have each metric once, the broker's label on every sample, and users' names as they are", () => {
  const group = "x\r# HELP a\u2028y z{$&\n";
  const [first, second] = [1, 2].map((id) => new Exposition(true, { broker_id: id }));
  first!.gauge("a", "Help").add(1);
  first!.gauge("empty", "Help");
  second!.gauge("b", "Help").addOfPartition(2, 7, encodeLabels({ group }));
  second!.gauge("a", "Help").add(2, { group });
  second!.family("c", "summary", "Help").addSeconds({ quantileMs: () => 0, sumMs: 1_000, count: 3 } as never, 0);
  const lines = Buffer.from(joinScrapes([first!.scrape(), second!.scrape()])).toString();
  const label = `group="${group.replace("\n", "\\n")}"`;
  expect(lines.split("\n").filter((line) => !line.includes("quantile"))).toEqual([
    "# HELP a Help",
    "# TYPE a gauge",
    'a{broker_id="1"} 1',
    `a{broker_id="2",${label}} 2`,
    "# HELP b Help",
    "# TYPE b gauge",
    `b{broker_id="2",partition="7",${label}} 2`,
    "# HELP c Help",
    "# TYPE c summary",
    'c_sum{broker_id="2"} 1',
    'c_count{broker_id="2"} 3',
    "",
  ]);
});

describe("the hint about a full event loop", () => {
  /** Each phase is some seconds with the cores that the loop and the process use, and those that are idle. */
  function warningsOf(cores: number, ...phases: [seconds: number, loop: number, process: number, idle: number][]) {
    const clock = new ManualClock();
    const warnings = [] as unknown[];
    const used = { loop: 0, process: 0, idle: 0 };
    const logger = { ...SILENT_LOGGER, warn: (...line: unknown[]) => void warnings.push(line) };
    const meter = { cores, loopMs: () => used.loop, processMs: () => used.process, idleMs: () => used.idle };
    watchLoop(new Lifetime(clock), clock, logger, meter);
    for (const [seconds, loop, process, idle] of phases) {
      for (let second = 0; second < seconds; second++) {
        used.loop += 1_000 * loop;
        used.process += 1_000 * process;
        used.idle += 1_000 * idle;
        clock.advance(1_000);
      }
    }
    return warnings;
  }

  test("comes once, and names the flag", () => {
    expect(warningsOf(8, [600, 0.95, 3, 5])).toEqual([[expect.stringContaining("--brokers"), { idleCores: 5 }]]);
  });

  test("needs a minute of load, and cores that neither a quota nor other processes take", () => {
    expect(warningsOf(8, [50, 0.95, 3, 5], [10, 0.5, 1, 7], [50, 0.95, 3, 5])).toEqual([]);
    expect(warningsOf(4, [600, 0.95, 3, 60])).toEqual([]);
    expect(warningsOf(8, [600, 0.95, 3, 1])).toEqual([]);
  });
});

test("--replace that stays on the command line does not replace a further broker whose disk is missing later", () => {
  const dir = mkdtempSync(join(tmpdir(), "millrace-machine-"));
  const { config } = parseBrokerConfig(
    new Map([
      ["log.dirs", dir],
      ["machine.brokers", "2"],
    ]),
  );
  const replaceOf = (id: string) => planMachine(new Flags({ replace: id }), config!)!.replace;
  try {
    expect(replaceOf("3")).toEqual({ first: "3", added: WHOLE_MACHINE });
    ensureFormatted([dir], { clusterId: null, nodeId: 3 });
    expect([replaceOf("3"), replaceOf("5")]).toEqual([{ first: "3" }, { added: "5" }]);
  } finally {
    rmSync(dir, { recursive: true });
  }
});
