// Appends one record in each codec to the directory, and prints all that it then holds.
const { openLog } = require("millrace");

async function main([dir, writer]) {
  const log = await openLog({ dir, topic: "t" });
  for (const compression of ["none", "gzip", "snappy", "lz4", "zstd"]) {
    await log.append([{ key: `${writer} ${compression}`, value: "안녕".repeat(20_000) }], { compression });
  }
  const text = new TextDecoder();
  for await (const { key, value } of log.read()) console.log(text.decode(key), text.decode(value) === "안녕".repeat(20_000));
  await log.close();
}

main(process.argv.slice(2));
