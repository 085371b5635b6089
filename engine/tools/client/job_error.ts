const SUMMARY_LENGTH_MAX = 200;

/** The first line of a dead job's error, for a table. */
export function errorSummary(error: string): string {
  const line = error.split("\n", 1)[0]!;
  return line.length > SUMMARY_LENGTH_MAX ? `${line.slice(0, SUMMARY_LENGTH_MAX).toWellFormed()}...` : line;
}
