// The `millrace` entry point for Node.js and Deno. Exports are explicit because imports link before evaluation.
const engine = require("./load_bundle.cjs");

exports.AppendAborted = engine.AppendAborted;
exports.ConflictError = engine.ConflictError;
exports.DataDirectoryError = engine.DataDirectoryError;
exports.DiskFault = engine.DiskFault;
exports.EmbeddedLog = engine.EmbeddedLog;
exports.KafkaError = engine.KafkaError;
exports.UnknownOutcomeError = engine.UnknownOutcomeError;
exports.UsageError = engine.UsageError;
exports.checkDatabase = engine.checkDatabase;
exports.connect = engine.connect;
exports.openDatabase = engine.openDatabase;
exports.openLog = engine.openLog;
exports.recoverDatabase = engine.recoverDatabase;
exports.restoreDatabase = engine.restoreDatabase;
exports.startBroker = engine.startBroker;
exports.streamHandler = engine.streamHandler;
