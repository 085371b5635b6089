// What `millrace` is under Node.js and Deno. An import is linked by these names before it is evaluated.
const engine = require("./load_bundle.cjs");

exports.AppendAborted = engine.AppendAborted;
exports.DataDirectoryError = engine.DataDirectoryError;
exports.DiskFault = engine.DiskFault;
exports.EmbeddedLog = engine.EmbeddedLog;
exports.KafkaError = engine.KafkaError;
exports.UsageError = engine.UsageError;
exports.openLog = engine.openLog;
exports.startBroker = engine.startBroker;
