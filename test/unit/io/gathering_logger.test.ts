/** Repeated log lines are reduced to the first few and a count. Other lines are not suppressed. */
import { expect, test } from "bun:test";
import { GATHERING_MS, GatheringLogger, LINES_OF_A_KIND_MAX } from "../../../engine/io/gathering_logger.ts";
import { LineLogger, isAdjustable, SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { ManualClock } from "../../support/manual_clock.ts";

function logging() {
  const clock = new ManualClock();
  const lines: string[] = [];
  const inner = new LineLogger({
    clock,
    level: "info",
    json: false,
    write: (line) => void lines.push(line.slice(line.indexOf(" ") + 1).trimEnd()),
  });
  return { clock, inner, lines, logger: GatheringLogger.over(inner, clock) };
}

test("the first of a kind are told at once, the rest as a number when their time is up", () => {
  const { clock, lines, logger } = logging();
  for (let index = 0; index < 100; index++) logger.warn(`a request failed: reason ${index}`, { index });
  logger.info("a request failed: of another level");
  logger.warn("something else");
  expect(lines).toHaveLength(LINES_OF_A_KIND_MAX + 2);
  expect(lines[1]).toBe("warn  a request failed: reason 1 index=1");
  clock.now += GATHERING_MS - 1;
  logger.sweep();
  expect(lines).toHaveLength(LINES_OF_A_KIND_MAX + 2);
  clock.now += 1;
  logger.sweep();
  expect(lines.slice(LINES_OF_A_KIND_MAX + 2)).toEqual([
    `warn  a request failed: more lines like this were suppressed count=${100 - LINES_OF_A_KIND_MAX}`,
  ]);
  logger.warn("a request failed: again");
  expect(lines.at(-1)).toBe("warn  a request failed: again");
});

test("the end tells what is still untold", () => {
  const { lines, logger } = logging();
  for (let index = 0; index < LINES_OF_A_KIND_MAX + 1; index++) logger.error("bad");
  logger.end();
  logger.end();
  expect(lines.at(-1)).toBe("error bad: more lines like this were suppressed count=1");
  expect(lines).toHaveLength(LINES_OF_A_KIND_MAX + 1);
});

test("its level is that of the logger behind it, if that has one", () => {
  const { clock, inner, logger } = logging();
  if (!isAdjustable(logger)) throw new Error("not adjustable");
  logger.level = "debug";
  expect([inner.level, logger.level]).toEqual(["debug", "debug"]);
  expect(isAdjustable(GatheringLogger.over(SILENT_LOGGER, clock))).toBe(false);
});
