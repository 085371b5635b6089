/** The `millrace` entry point for Bun. */
import { prebuiltEngine } from "./bun_bundle.ts";
import type * as Sources from "./entry.ts";

const engine = (prebuiltEngine() ?? require("./entry.ts")) as typeof Sources;

export const { AppendAborted, ConflictError, DataDirectoryError, DiskFault, KafkaError, UsageError } = engine;
export const { EmbeddedLog, UnknownOutcomeError, connect, openDatabase, openLog, startBroker } = engine;
export const { checkDatabase, recoverDatabase, restoreDatabase, streamHandler } = engine;
