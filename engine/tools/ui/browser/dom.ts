/** All elements are created here. A string always becomes a text node, never markup. */
export type Child = Node | string | number | null | false | readonly Child[];

type Tag = keyof HTMLElementTagNameMap;

/** `h("td.number.faint", { title }, ...children)` */
export function h<Name extends Tag>(
  selector: Name | `${Name}.${string}`,
  properties: Partial<HTMLElementTagNameMap[NoInfer<Name>]> = {},
  ...children: readonly Child[]
): HTMLElementTagNameMap[Name] {
  const [tag, ...classes] = selector.split(".");
  const element = document.createElement(tag as Name);
  if (classes.length > 0) element.className = classes.join(" ");
  for (const node of nodesOf(children)) element.append(node);
  return Object.assign(element, properties);
}

export function svg(tag: string, attributes: Record<string, string>, ...children: Child[]): SVGElement {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...nodesOf(children));
  return element;
}

function nodesOf(child: Child): Node[] {
  if (child === null || child === false) return [];
  if (typeof child !== "object") return [new Text(String(child))];
  return child instanceof Node ? [child] : child.flatMap(nodesOf);
}

/**
 * Patches the children of `parent` in place, so focus, selection and scroll position survive a refresh. `onclick` is
 * the only handler that is copied, so input fields must be outside the refreshed subtree.
 */
export function show(parent: Element, ...children: readonly Child[]): void {
  const old = [...parent.childNodes];
  const fresh = nodesOf(children);
  fresh.forEach((node, at) => (at < old.length ? update(old[at], node) : parent.append(node)));
  for (const node of old.slice(fresh.length)) node.remove();
}

function update(old: ChildNode, fresh: Node): void {
  if (old.nodeName !== fresh.nodeName) return old.replaceWith(fresh);
  if (!(old instanceof Element && fresh instanceof Element)) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  if (old instanceof HTMLElement && fresh instanceof HTMLElement) old.onclick = fresh.onclick;
  show(old, [...fresh.childNodes]);
}
