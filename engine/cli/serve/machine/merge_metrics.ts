/** Joins the scrapes of a machine's brokers into one. */

export interface BrokerScrape {
  readonly nodeId: number;
  /** As an Exposition writes it: each metric's samples follow its HELP and TYPE lines. */
  readonly text: string;
}

/** Labels every sample with broker_id. Prometheus's format allows each metric only one group of lines. */
export function mergeMetrics(scrapes: readonly BrokerScrape[]): string {
  const families = new Map<string, string[]>();
  for (const { nodeId, text } of scrapes) {
    const label = `broker_id="${nodeId}"`;
    for (const family of text.split(/^(?=# HELP )/m).filter((each) => each !== "")) {
      const [header, name] = /^# HELP (\S+).*\n.*\n/.exec(family)!;
      const samples = family
        .slice(header.length)
        .replace(
          /(^|\n)(\w+)([{ ])/g,
          (_, start, metric, next) => `${start}${metric}{${label}${next === "{" ? "," : "} "}`,
        );
      families.set(name!, [...(families.get(name!) ?? [header]), samples]);
    }
  }
  return [...families.values()].flat().join("");
}
