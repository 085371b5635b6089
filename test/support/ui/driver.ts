/** What the browser checks do with a page. MILLRACE_SCREENSHOTS names a directory for screenshots. */
import { expect } from "bun:test";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { WAIT_MS } from "./site.ts";
import type { Site } from "./site.ts";

const PICTURES = process.env["MILLRACE_SCREENSHOTS"];
export const DESK = { width: 1280, height: 800 };
export const PHONE = { width: 390, height: 800 };

/** Takes a function, because the page exists only once `beforeAll` has run. */
export function driverOf(current: () => { readonly page: Page; readonly site: Site }) {
  const page = (): Page => current().page;
  const complaints: string[] = [];

  const see = (text: string | RegExp, within = "body") =>
    page().locator(within).getByText(text).filter({ visible: true }).first().waitFor();
  const press = (name: string) => page().getByRole("button", { name, exact: true }).last().click();
  const field = (label: string) => page().getByLabel(label, { exact: true }).last();
  const go = async (place: string) => {
    const before = await page().$("h1");
    await page().goto(`${current().site.url}#/${place}`);
    await before?.waitForElementState("hidden");
  };
  const search = async (text: string, found: RegExp) => {
    await field("Text").fill(text);
    await press("Search");
    await see(found);
  };

  /** Takes the screenshots and checks that the view fits a phone's width. */
  async function look(name: string): Promise<void> {
    const picture = (kind: string) => PICTURES && page().screenshot({ path: join(PICTURES, `${name}-${kind}.png`) });
    await page().emulateMedia({ colorScheme: "dark" });
    await picture("dark");
    await page().emulateMedia({ colorScheme: "light" });
    await picture("light");
    await page().setViewportSize(PHONE);
    await picture("phone");
    const width = await page().evaluate<number>("document.documentElement.scrollWidth");
    await page().setViewportSize(DESK);
    expect(width, name).toBeLessThanOrEqual(PHONE.width);
  }

  /** Collects the errors of the page in `complaints`. */
  function watch(): void {
    page().setDefaultTimeout(WAIT_MS / 5);
    page().on("pageerror", (error) => complaints.push(error.message));
    page().on(
      "console",
      (line) => void (/status of 40[014]/.test(line.text()) || line.type() !== "error" || complaints.push(line.text())),
    );
  }

  return { complaints, field, go, look, press, search, see, watch };
}
