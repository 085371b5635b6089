/** Metric values keyed by `name{a="1",b="2"}`, with the labels sorted alphabetically. */
export type Series = ReadonlyMap<string, number>;

/** Throws on a duplicate series. */
export function seriesOf(page: string): Series {
  const series = new Map<string, number>();
  for (const [, name, labels, value] of page.matchAll(/^(\w+)(\{.*\})? (\S+)$/gm)) {
    const sorted = labels
      ?.match(/\w+="(?:[^"\\]|\\.)*"/g)
      ?.sort()
      .join(",");
    const key = sorted === undefined ? name! : `${name}{${sorted}}`;
    if (series.has(key)) throw new Error(`twice on one page: ${key}`);
    series.set(key, Number(value));
  }
  return series;
}

export async function scrape(port: number): Promise<Series> {
  const response = await fetch(`http://127.0.0.1:${port}/metrics`);
  if (!response.ok) throw new Error(`${response.status}: ${await response.text()}`);
  return seriesOf(await response.text());
}
