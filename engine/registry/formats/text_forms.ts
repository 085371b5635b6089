/** The text of UUIDs and times, which several formats share. */

export const UUID_TEXT = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;

export function uuidText(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString("hex")
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** Parses a time such as 2024-01-31T12:00:00. `Date.parse` alone accepts February 30. */
export function utcMs(text: string): number | null {
  const ms = text.length === 19 ? Date.parse(`${text}Z`) : NaN;
  return Number.isNaN(ms) || new Date(ms).toISOString() !== `${text}.000Z` ? null : ms;
}
