import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, type TestContext, test } from 'vitest';
import type { PageData } from '../../src/framework/page/page-data.ts';
import { apiOf, FAR } from '../framework/api/api-fixture.ts';
import { provenPage, troubledPage } from '../framework/page/sample-page.ts';
import { startBrowser } from './browser.ts';

/* What a real cluster does not show on demand. The page is served below a prefix, as by the DC/OS Admin Router. */

const PREFIX = '/service/team/etcd';

async function serve(context: TestContext, first: PageData) {
  const open = await startBrowser(context);
  const scheduler = { answer: first as PageData | 'starting' | 'login' | 'silent' };
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { answer } = scheduler;
    if (answer === 'silent') return;
    if (answer === 'login') return void response.end('<h1>Please log in</h1>');
    const api =
      answer === 'starting'
        ? apiOf(null)
        : apiOf(answer.view, { timeline: () => answer.timeline, history: () => Promise.resolve(answer) });
    const path = request.url?.slice(PREFIX.length) || '/';
    const reply = await api.request(path, { headers: { accept: request.headers.accept ?? '' } }, FAR);
    response.writeHead(reply.status, Object.fromEntries(reply.headers)).end(await reply.text());
  };
  const server = createServer((request, response) => void respond(request, response));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  context.onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${PREFIX}`;
  return { scheduler, url, open, tab: await open(url) };
}

test('users’ text stays text, however long, and commands quote it', async (context) => {
  const text = `</title><img src=x> it's $(id) ${'long'.repeat(20)}`;
  const { tab, url } = await serve(context, troubledPage(`${text}\u202e`));
  await tab.inspect('troubled');
  expect(await tab.page.locator('img').count()).toBe(0);
  expect(await tab.page.title()).toContain(`${text}�`);
  expect(await tab.copy('#to-do')).toBe(`dcos etcd --name='${text.replace("'", "'\\''")}�' backup status`);
  expect(await tab.page.evaluate('document.querySelector("footer a").href')).toBe(`${url}/v1/view`);
});

test('on a phone, what to do begins on the first screen, and no address is broken', async (context) => {
  const client = [1, 2, 3].map((at) => `https://ip-10-0-0-${at}.internal:31000`);
  const { timeline } = troubledPage(`there is no answer from ${client.join(' or ')}`);
  const page = provenPage({
    endpoints: { client, peer: [] },
    warnings: [{ code: 'archive-away', message: 'the storage does not answer' }],
  });
  const entries = timeline.entries.slice(1, 2).map((entry) => ({ ...entry, text: 'a warning' }));
  const { tab } = await serve(context, { ...page, timeline: { entries, problem: null } });
  await tab.page.setViewportSize({ width: 360, height: 740 });
  const task = await tab.page.locator('#to-do .task').first().boundingBox();
  expect(task?.y).toBeLessThan(700);
  const lineCounts = await tab.page.evaluate<number[]>(`(() => {
    const counts = [];
    const walker = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT);
    for (let node; (node = walker.nextNode()); )
      for (const { index, 0: address } of node.data.matchAll(/https:[^ ,]+:31000/g)) {
        const range = new Range();
        range.setStart(node, index);
        range.setEnd(node, index + address.length);
        counts.push(range.getClientRects().length);
      }
    return counts;
  })()`);
  expect(lineCounts).toEqual([1, 1, 1, 1, 1, 1]);
});

test('a refresh keeps what the reader has opened and focused, and equals a fresh page', async (context) => {
  const before = troubledPage('text');
  const { tab, scheduler, open, url } = await serve(context, before);
  await tab.page.locator('#steps-1 summary').click();
  const entry = before.timeline.entries.at(-1);
  const added = entry === undefined ? [] : [{ ...entry, id: 9, text: 'news', level: 'bad' as const }];
  scheduler.answer = {
    ...provenPage(),
    timeline: { entries: [...before.timeline.entries, ...added], problem: null },
  };
  await tab.shows('#timeline', /news/);
  expect(await tab.page.locator('#steps-1[open] summary:focus').count()).toBe(1);
  await tab.page.locator('#steps-1 summary').click();
  expect(await tab.page.innerHTML('main')).toBe(await (await open(url)).page.innerHTML('main'));
  await tab.inspect('proven');
});

test('the page says that it is out of date whenever it gets no status', async (context) => {
  const { tab, scheduler } = await serve(context, provenPage());
  for (const answer of ['starting', 'login', 'silent'] as const) {
    scheduler.answer = answer;
    await tab.page.locator('#outdated').waitFor();
    await tab.shows('#outdated', /it shows 2026-01-02 03:04:05 UTC/);
    expect(await tab.page.title()).toBe('Status out of date');
    scheduler.answer = provenPage();
    await tab.page.locator('#outdated').waitFor({ state: 'hidden' });
  }
});
