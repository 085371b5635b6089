/**
 * The public API: `import { openLog, startBroker } from "millrace"`.
 *
 *   await using log = await openLog({ dir: "./data", topic: "events" });
 *   const offset = await log.append({ key: "a", value: "hello" });
 *   for await (const record of log.read({ from: offset })) console.log(record.offset, record.value);
 */
export { connect } from "./connect.ts";
export { openDatabase } from "./open_database.ts";
export type {
  AtomicWrite, Database, DatabaseBackup, DatabaseBackupOptions, DatabaseOptions, FollowOptions, NewRecord,
  RecordAddress, Topic, TopicAppendOptions, TopicOptions, TopicPosition, TopicReadOptions, TopicRecord, ValueCodec,
  KeysOptions, PositionResetOptions, CheckOptions, TopicEntry, ConnectOptions, Connection, ConnectionTopic,
  Backoff, DeadJob, Job, JobOptions, NewJob, Queue, QueueCounts, QueueOptions, QueueWorker, RepeatOptions,
  RepeatingJob, WorkOptions, Erasable, EraseOptions, ExpireOptions, PurgeOptions, PurgeRemainder, PurgeResult,
} from "./database/api.ts";
export { checkDatabase, recoverDatabase, restoreDatabase } from "./repair_database.ts";
export type {
  DamagedPartition, DatabaseProblem, RecoverOptions, RestoreOptions, RestoredDatabase,
} from "./database/repair/api.ts";
export { streamHandler } from "./stream_handler.ts";
export type {
  StreamAccess, StreamAction, StreamHandler, StreamHandlerOptions, StreamTokenOptions,
} from "./http/api.ts";
export { ConflictError } from "../database/conflict_error.ts";
export { UnknownOutcomeError } from "../core/model/unknown_outcome.ts";
export { openLog } from "./open_log.ts";
export type { OpenLogOptions } from "./open_log.ts";
export { startBroker } from "./start_broker.ts";
export type { EmbeddedBroker, StartBrokerOptions } from "./start_broker.ts";
export { EmbeddedLog } from "./embedded_log.ts";
export type { AppendOptions } from "./embedded_log.ts";
export type { ReadOptions, StoredBatch } from "../database/reader/log_reader.ts";
export type { Position } from "./positions.ts";
export type { EmbeddedHeader, EmbeddedRecord } from "./record.ts";
export type { DirectoryOptions } from "./machine.ts";
export type { BrokerAddress } from "../server/kafka/broker.ts";
export { AppendAborted } from "./append_aborted.ts";
export { DataDirectoryError, DiskFault, KafkaError, UsageError } from "../core/model/errors.ts";
export type { CodecName } from "../core/model/compression.ts";
export type { FlushMode } from "../core/config/log_config.ts";
export type { LogFields, Logger } from "../io/logger.ts";
export type { RecordHeader, StoredRecord } from "../core/model/records.ts";
