// What `import "millrace/testing"` gives elsewhere. An import is linked by this name before it is evaluated.
exports.testBroker = undefined;

const error = new Error("millrace/testing runs on Bun: use `npx bun test`, or start `npx millrace test-broker`");
error.stack = `Error: ${error.message}`;
throw error;
