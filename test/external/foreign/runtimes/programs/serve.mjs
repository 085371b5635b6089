// Serves the directory until SIGTERM. The process must then exit because its event loop is empty.
import process from "node:process";
import { DataDirectoryError, UsageError, startBroker } from "millrace";

const [dir, properties = "{}"] = process.argv.slice(2);
try {
  const broker = await startBroker({ dir, port: 0, properties: JSON.parse(properties) });
  process.once("SIGTERM", () => broker.close());
  console.log(`ready on ${broker.port}`);
} catch (error) {
  if (!(error instanceof DataDirectoryError || error instanceof UsageError)) throw error;
  console.log(`refused: ${error.message}`);
}
