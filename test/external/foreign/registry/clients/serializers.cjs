// Decodes the Python client's messages with Confluent's JavaScript deserializers, and serializes each again: under the
// latest version of its subject, and with automatic registration under a new one.
const { deepStrictEqual } = require("node:assert");
const { readFileSync } = require("node:fs");
const { createFileRegistry, fromBinary } = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");
const confluent = require("@confluentinc/schemaregistry");

const [url, descriptors, messages] = process.argv.slice(2);
const client = () => new confluent.SchemaRegistryClient({ baseURLs: [url] });
const { VALUE } = confluent.SerdeType;

async function main() {
  const Order = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync(descriptors))).getMessage("shop.Order");
  for (const [name, base64] of Object.entries(JSON.parse(messages))) {
    const topic = name.toLowerCase();
    const serializer = (config) => {
      const made = new confluent[`${name}Serializer`](client(), VALUE, config);
      made.registry?.add(Order);
      return made;
    };
    const decode = (subject, bytes) => new confluent[`${name}Deserializer`](client(), VALUE, {}).deserialize(subject, bytes);
    const bytes = Buffer.from(base64, "base64");
    const value = await decode(topic, bytes);
    const again = await serializer({ useLatestVersion: true }).serialize(topic, value);
    deepStrictEqual(again.subarray(0, 5), bytes.subarray(0, 5));
    const own = name === "Protobuf" ? value : { text: "own" };
    const registered = await serializer({ autoRegisterSchemas: true }).serialize(`js-${topic}`, own);
    console.log(name, Number(value.total.cents), value.note, Object.keys(await decode(`js-${topic}`, registered)).length > 0);
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
