// The `millrace/testing` entry point for Node.js and Deno.
exports.testBroker = require("../load_bundle.cjs").testBroker;
exports.testDatabase = require("../load_bundle.cjs").testDatabase;
