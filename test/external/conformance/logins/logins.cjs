/** @confluentinc/kafka-javascript, run by Node, on the ways that its argument holds as JSON. See clients.ts. */
const { KafkaJS } = require("@confluentinc/kafka-javascript");

async function roundTrip({ librdkafka, mechanism, name, password, user }) {
  const token = async () => ({ tokenValue: password, principal: user, lifetime: Date.now() + 3_600_000 });
  const kafka = new KafkaJS.Kafka({
    ...librdkafka,
    ...(mechanism === "OAUTHBEARER" && { oauthbearer_token_refresh_cb: token }),
  });
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: name, messages: [{ value: name }] });
  await producer.disconnect();
  const consumer = kafka.consumer({ "group.id": name, "auto.offset.reset": "earliest" });
  await consumer.connect();
  await consumer.subscribe({ topic: name });
  const value = await new Promise((resolve) => consumer.run({ eachMessage: async ({ message }) => resolve(message.value) }));
  await consumer.disconnect();
  return String(value);
}

const told = JSON.parse(process.argv[2]).map(async (way) => console.log(way.name, await roundTrip(way).catch(String)));
void Promise.all(told).then(() => process.exit(0));
