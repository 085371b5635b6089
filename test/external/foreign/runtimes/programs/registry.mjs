// Registers a schema of each format through both brokers of a test cluster, and prints the ids and a refusal.
import { testBroker } from "millrace/testing";

const SCHEMAS = {
  AVRO: '"int"',
  JSON: '{"type": "string", "pattern": "^a+$"}',
  PROTOBUF:
    'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { google.protobuf.Timestamp at = 1; }',
};

const cluster = await testBroker({ brokers: 2, registry: true });
const post = async (url, schemaType, schema) => {
  const body = JSON.stringify({ schemaType, schema });
  return (await fetch(`${url}/subjects/${schemaType}/versions`, { method: "POST", body })).json();
};
const results = [];
for (const url of cluster.registryUrls) {
  for (const [type, schema] of Object.entries(SCHEMAS)) results.push((await post(url, type, schema)).id);
  results.push((await post(url, "AVRO", '"string"')).error_code);
}
console.log(results.join(" "));
await cluster.close();
