// What `millrace/testing` is under Node.js and Deno.
exports.testBroker = require("../load_bundle.cjs").testBroker;
