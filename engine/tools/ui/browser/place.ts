const choices = new EventTarget();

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

/** The URL of a view, with those of the parameters that are not empty. */
export function linkWith(parts: readonly string[], values: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(values).filter(([, text]) => text !== "");
  return linkTo(...parts) + (pairs.length > 0 ? `?${new URLSearchParams(pairs)}` : "");
}

/** The current URL, with these parameters replaced. */
export function urlWith(values: Readonly<Record<string, string>>): string {
  return linkWith(path(), { ...Object.fromEntries(query()), ...values });
}

/** Updates the URL without rendering the view or adding a history entry. */
export function choose(values: Readonly<Record<string, string>>, state: unknown = null): void {
  const url = urlWith(values);
  if (url === location.hash) return;
  history.replaceState(state, "", url);
  choices.dispatchEvent(new Event("choice"));
}

export function onChoice(listener: () => void, signal?: AbortSignal): void {
  choices.addEventListener("choice", listener, signal && { signal });
}
