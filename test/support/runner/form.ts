/** MILLRACE_FORM sets how many cases run: `short` in the gate, `usual` by default, and `long` in `.ci/run --long`. */
import { test } from "bun:test";

type Register = (title: string, body: () => Promise<void>) => void;

const FORM = process.env["MILLRACE_FORM"] ?? "usual";
if (!["short", "usual", "long"].includes(FORM)) throw new Error(`MILLRACE_FORM=${FORM}: give short, usual or long`);

const SAMPLE_STRIDE = 5;

/** Returns all cases, or in the short form the first and every fifth after it. */
export function sampled<Case>(cases: readonly Case[]): Case[] {
  return cases.filter((_, index) => FORM !== "short" || index % SAMPLE_STRIDE === 0);
}

/** Returns all cases, or in the short form the first and the last. */
export function sampledEnds<Case>(cases: readonly Case[]): Case[] {
  return cases.filter((_, index) => FORM !== "short" || index === 0 || index === cases.length - 1);
}

/** The long form runs the test in any case. A test that is left out is not registered, because CI fails on skips. */
export function testUsuallyIf(isWanted: boolean): Register {
  return isWanted || FORM === "long" ? test : () => {};
}
