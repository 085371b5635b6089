/** An offset checkpoint as Apache Kafka or an earlier release would rewrite it. */
export function withoutChecksums(bytes: Uint8Array): Buffer {
  const [version, count, ...lines] = Buffer.from(bytes).toString().split("\n");
  const kept = lines.filter((line) => !line.startsWith("#crc "));
  return Buffer.from([version, Number(count) - lines.length + kept.length, ...kept].join("\n"));
}
