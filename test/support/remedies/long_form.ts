/** To save time, a remedy that does not depend on the topology runs on only one, except in `.ci/run --long`. */
import { test } from "bun:test";

type Register = (title: string, body: () => Promise<void>) => void;

const IS_LONG = process.env["MILLRACE_REMEDIES"] === "all";

/** A test that is left out is not registered, because CI fails on skips. */
export function testUsuallyIf(isWanted: boolean): Register {
  return isWanted || IS_LONG ? test : () => {};
}
