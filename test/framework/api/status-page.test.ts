import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { plain } from '../../../src/cli/common/colours.ts';
import { renderStatus } from '../../../src/cli/status/status-table.ts';
import { NO_HISTORY } from '../../../src/framework/page/page-data.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import { verbosely } from '../../cli/one-screen.ts';
import { OUTLOOK, viewWith } from '../sample-recovery.ts';
import { emptySlot, sampleArchive, sampleMember, sampleView } from '../sample-view.ts';
import { apiOf, FAR, FORMING, gateOf, get } from './api-fixture.ts';

const BROWSER = { headers: { accept: 'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8' } };
async function pageOf(view: PublishedView): Promise<string> {
  const history = () => Promise.resolve(NO_HISTORY);
  return await (await apiOf(view, { history }).request('/', BROWSER, FAR)).text();
}

test.for([
  [BROWSER.headers.accept, 'text/html'],
  ['application/json;q=0.5, text/html', 'text/html'],
  ['', 'application/json'],
  ['*/*', 'application/json'],
  ['application/json, text/html', 'application/json'],
  ['text/html;q=0', 'application/json'],
  [';;,q=', 'application/json'],
] as const)('a request that accepts "%s" gets %s', async ([accept, type]) => {
  const { status, headers } = await get(sampleView(), '/', { headers: { accept } });
  expect([status, headers.get('vary')]).toEqual([200, 'Accept']);
  expect(headers.get('content-type')).toContain(type);
});

/** A degraded cluster that has the text in every section of its status. */
const degraded = (text: string): PublishedView =>
  sampleView({
    framework: { name: text, id: text, generation: 1 },
    health: { state: 'degraded', voters: 3, healthyVoters: 2, leader: null },
    members: [sampleMember(0, { healthy: false, hostname: text, problem: text, warnings: [text] })],
    intent: { slot: text, reason: text, step: 'add-learner' },
    blocked: [{ code: 'no-free-host', slot: 'etcd-0', message: text }],
    warnings: [{ code: 'archive-away', message: text }],
    endpoints: { client: [text], peer: [] },
    archive: sampleArchive({ state: 'away', problem: text }),
  });
const uninstalled = (skipped: string): PublishedView =>
  sampleView({ uninstall: { confirmed: true, done: true, skipped: [skipped] } });

test.for([
  ['healthy', sampleView({ archive: sampleArchive() })],
  ['degraded', degraded('some text')],
  [
    'not registered',
    sampleView({
      ...FORMING,
      framework: { name: 'etcd', id: null, generation: 1 },
      members: [emptySlot('etcd-0')],
    }),
  ],
  ['uninstalled', uninstalled('the agent is gone')],
] as const)('the page says everything that etcd-mesos status says: %s', async ([, view]) => {
  const text = (await pageOf(view)).replace(/<[^>]+>/g, '');
  const printed = verbosely(() => renderStatus(view, plain, { explainsWarnings: true }));
  const withoutHeadings = printed.replace(/^[a-z ]+:$|^ {2}-/gm, '');
  for (const piece of withoutHeadings.split(/\n| {2,}|(?<=endpoints): | (?=etcd-mesos [a-z])/))
    expect(text).toContain(piece);
});

test.for([
  [
    'archive-gap',
    'a-token',
    /etcd-mesos backup now --scheduler http:\S+ --token-file "\S+"dcos .* --token-file/,
  ],
  [
    'archive-gap',
    null,
    /as root or as the scheduler’s user on .*etcd-mesos backup now --scheduler http:\/\/127.0.0.1:\d+dcos/,
  ],
  ['archive-away', 'a-token', /etcd-mesos backup status --scheduler http:\S+dcos/],
  ['archive-gap', 'a-token', /etcd-mesos drill run all --scheduler http:\S+ --token-file/],
  ['proxy-cut-off', 'a-token', /etcd-mesos proxy statusetcd-mesos proxy statusCopy/],
] as const)('the command for %s has what it needs, if the token is %s', async ([code, token, line]) => {
  const view = sampleView({ archive: sampleArchive(), warnings: [{ code, message: '' }] });
  const history = () => Promise.resolve({ ...NO_HISTORY, drills: [] });
  const page = await (await apiOf(view, { gate: gateOf(token), history }).request('/', BROWSER, FAR)).text();
  expect(page.replace(/<[^>]+>/g, '').replaceAll('&quot;', '"')).toMatch(line);
});

test('markup in names and messages is shown as text', async () => {
  const text = '</title><img src="x">\u202e';
  for (const view of [degraded(text), uninstalled(text)]) {
    const page = await pageOf(view);
    expect(page).toContain('&lt;/title&gt;&lt;img src=&quot;x&quot;&gt;');
    expect(page).not.toMatch(/<img|\u202e/);
  }
});

test('the content security policy allows only the style and the script of the page', async () => {
  const response = await get(sampleView(), '/', BROWSER);
  const policy = response.headers.get('content-security-policy')?.split('; ');
  const allowed = [...(await response.text()).matchAll(/<(style|script)[^>]*>(.*?)<\/\1>/gs)].map(
    ([, tag, source = '']) => `${tag}-src 'sha256-${createHash('sha256').update(source).digest('base64')}'`,
  );
  expect(policy?.slice(0, 3)).toEqual(["default-src 'none'", ...allowed]);
});

test('every link stays below a path prefix and works without a token', async () => {
  const prefix = 'https://dcos.example/service/team/etcd/';
  const links = [...(await pageOf(sampleView())).matchAll(/(?:href|src)="([^"#]*)"/g)];
  expect(links).not.toEqual([]);
  for (const [, link = ''] of links) {
    expect(new URL(link, prefix).href).toBe(prefix + link);
    expect((await get(sampleView(), `/${link}`)).status, link).toBe(200);
  }
});

test('in an outage, the page says what could not be read', async () => {
  const unread = 'the archive cannot be read: EACCES';
  expect(await pageOf(viewWith({ outlook: { ...OUTLOOK, choices: [], unread } }))).toContain(unread);
});
