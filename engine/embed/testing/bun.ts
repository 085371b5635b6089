/** The `millrace/testing` entry point for Bun. */
import { prebuiltEngine } from "../bun_bundle.ts";
import type * as Sources from "./entry.ts";

export const { testBroker, testDatabase } = (prebuiltEngine() ?? require("./entry.ts")) as typeof Sources;
