/** The URL holds the view state, as in `#/topics/orders/messages?text=x`, so views can be bookmarked and shared. */
export function path(): string[] {
  try {
    return location.hash.split("?")[0].split("/").slice(1).map(decodeURIComponent);
  } catch {
    return [];
  }
}

export function linkTo(...parts: readonly string[]): string {
  return `#/${parts.map(encodeURIComponent).join("/")}`;
}

function query(): URLSearchParams {
  return new URLSearchParams(location.hash.split("?")[1]);
}

export function chosen(name: string): string {
  return query().get(name) ?? "";
}

export function wantsCommitted(): boolean {
  return chosen("uncommitted") === "";
}

export function decodesKeys(): boolean {
  return chosen("keys") !== "";
}

/** Updates the URL without rendering the view or adding a history entry. */
export function choose(values: Readonly<Record<string, string>>): void {
  const pairs = Object.entries({ ...Object.fromEntries(query()), ...values }).filter(([, text]) => text !== "");
  history.replaceState(null, "", linkTo(...path()) + (pairs.length > 0 ? `?${new URLSearchParams(pairs)}` : ""));
}
