// `client.mjs URL CA_FILE` appends one record in each codec through `connect`, and prints whether it reads them back.
import { connect } from "millrace";

const [url, ca] = process.argv.slice(2);
const name = crypto.randomUUID();
const value = "안녕".repeat(20_000);
for (const compression of ["none", "gzip", "zstd", "snappy", "lz4"]) {
  const db = await connect(url, { compression, properties: { "ssl.ca.location": ca } });
  const topic = await db.topic(name);
  const { offset } = await topic.append({ key: compression, value }, { ifLastOffset: null });
  const { value: read } = await topic.read({ from: offset }).next();
  console.log(compression, read.value === value && (await topic.get(compression)).value === value);
}
