import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import axe from 'axe-core';
import { type BrowserContextOptions, chromium, type Page } from 'playwright-core';
import { expect, type TestContext } from 'vitest';
import { findProgram, skipWithout } from '../needs.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';

/** Every inspection leaves its screenshots here. */
const SCREENSHOTS = join(import.meta.dirname, '../../.cache/page');
const VIEWPORTS = { desktop: { width: 1280, height: 900 }, phone: { width: 360, height: 740 } };
const WCAG_2_AA = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'];

/** A tab that stays open, and is never reloaded. */
export interface Tab {
  readonly page: Page;
  /** Waits until the visible text of the first element that the selector finds matches. */
  shows(selector: string, pattern: RegExp): Promise<void>;
  /** Clicks the first copy button below the selector, and returns the clipboard. */
  copy(selector: string): Promise<string>;
  /** Checks the page at both widths and in both themes, and takes screenshots. */
  inspect(name: string): Promise<void>;
}

export async function startBrowser(
  context: TestContext,
): Promise<(url: string, options?: BrowserContextOptions) => Promise<Tab>> {
  skipWithout(context, 'chromium');
  const browser = await chromium.launch({ executablePath: findProgram('chromium') ?? '' });
  context.onTestFinished(() => browser.close());
  mkdirSync(SCREENSHOTS, { recursive: true });
  return async (url, options) => {
    const page = await browser.newPage({ ...options, permissions: ['clipboard-read'] });
    page.setDefaultTimeout(PHASE_MS_MAX);
    const offences: string[] = [];
    page.on('pageerror', (error) => offences.push(error.message));
    page.on('console', (message) => {
      if (/Content.Security.Policy|attribute/i.test(message.text())) offences.push(message.text());
    });
    page.on('request', (request) => {
      const isOwn = request.method() === 'GET' && [url, `${url}/`].includes(request.url());
      if (!isOwn) offences.push(`${request.method()} ${request.url()}`);
    });
    await page.goto(url);
    // The debugger's own scripts are exempt from the page's content security policy.
    await page.evaluate(axe.source);
    return {
      page,
      shows: async (selector, pattern) => {
        const text = () => page.locator(selector).first().innerText();
        await expect.poll(text, { timeout: PHASE_MS_MAX, interval: 250 }).toMatch(pattern);
      },
      copy: async (selector) => {
        await page.locator(selector).getByRole('button').first().click();
        return await page.evaluate<string>('navigator.clipboard.readText()');
      },
      inspect: async (name) => {
        await inspect(page, name);
        expect(offences).toEqual([]);
      },
    };
  };
}

async function inspect(page: Page, name: string): Promise<void> {
  for (const [device, viewport] of Object.entries(VIEWPORTS)) {
    for (const colorScheme of ['light', 'dark'] as const) {
      const view = `${name}-${device}-${colorScheme}`;
      await page.setViewportSize(viewport);
      await page.emulateMedia({ colorScheme });
      await page.evaluate('scrollTo(0, 0)');
      await page.screenshot({ path: join(SCREENSHOTS, `${view}.png`), fullPage: true });
      const { violations, width } = await page.evaluate<{
        violations: axe.Result[];
        width: number;
      }>(`(async () => {
        const closed = [...document.querySelectorAll('details:not([open])')];
        for (const details of closed) details.open = true;
        const { violations } = await axe.run({ runOnly: ${JSON.stringify(WCAG_2_AA)}, resultTypes: ['violations'] });
        const width = document.documentElement.scrollWidth;
        for (const details of closed) details.open = false;
        return { violations, width };
      })()`);
      const found = violations.flatMap(({ id, nodes }) =>
        nodes.map((node) => `${id}: ${node.html}: ${node.failureSummary}`),
      );
      expect.soft(found, view).toEqual([]);
      expect.soft(width, `the width of ${view}`).toBeLessThanOrEqual(viewport.width);
    }
  }
}
