import { expect, onTestFinished, test } from 'vitest';
import type { HttpRequest, HttpTransport } from '../../../src/base/ports.ts';
import { createAgentFilesWatch } from '../../../src/framework/view/agent-files.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';

type Agent = (request: HttpRequest) => number | 'reset' | 'silent';

const MINUTE_MS = 60_000;
const SEAT = {
  id: 'seat-1',
  task: 'etcd-0__1',
  hostname: 'agent-1',
  agentAddress: '10.0.0.1:5051',
  lost: null,
};

function watching(agent: Agent, seat: Partial<typeof SEAT> | { agentAddress: undefined } = {}) {
  const clock = createVirtualClock({ settleTurns: 3 });
  const requests: HttpRequest[] = [];
  const http: HttpTransport = {
    async request(request) {
      requests.push(request);
      const status = agent(request);
      if (status === 'silent') await clock.sleep(60 * MINUTE_MS, request.signal);
      if (typeof status !== 'number') throw new Error(status);
      return { status, headers: {}, body: (async function* () {})() };
    },
  };
  const record = { framework: { id: 'F' }, seats: [{ ...SEAT, ...seat }] };
  const watch = createAgentFilesWatch({ clock, http, record: () => record });

  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  void watch.run(stop.signal);

  const codesAfter = async (durationMs: number): Promise<string> => {
    await clock.advance(durationMs);
    return watch
      .warnings()
      .map(({ code }) => code)
      .join();
  };
  return { requests, codesAfter };
}

test.for<[string, string, Agent]>([
  ['has no login', 'agent-files-open', () => 200],
  ['asks for a login', '', () => 401],
  ['gives strangers no right', '', () => 403],
  ['asks for a login only under /files', 'agent-files-open', ({ method }) => (method === 'GET' ? 401 : 200)],
  ['only forbids listing', 'agent-files-unknown', ({ url }) => (/read|download/.test(url) ? 400 : 403)],
  ['does not know the sandbox', 'agent-files-unknown', () => 404],
  ['requires TLS but no login', 'agent-files-open', ({ url }) => (url.startsWith('https:') ? 200 : 'reset')],
  ['never answers', 'agent-files-unknown', () => 'silent'],
])('an agent that %s gives the warning "%s"', async ([, code, agent]) => {
  expect(await watching(agent).codesAfter(MINUTE_MS)).toBe(code);
});

test('an agent is asked once a minute, for the member’s sandbox, and without credentials', async () => {
  const { requests, codesAfter } = watching(() => 200, { agentAddress: 'fd00::1:5051' });
  await codesAfter(1.5 * MINUTE_MS);

  const url = `http://[fd00::1]:5051/files/browse?path=${encodeURIComponent('/frameworks/F/executors/etcd-0__1/runs/latest')}`;
  expect(requests.map((request) => [request.url, request.headers])).toEqual([
    [url, {}],
    [url, {}],
  ]);
});

test('no address is guessed', async () => {
  const { requests, codesAfter } = watching(() => 401, { agentAddress: undefined });

  expect(await codesAfter(MINUTE_MS)).toBe('agent-files-unknown');
  expect(requests).toEqual([]);
});

test('an answer outlasts the restart of an agent, but not a long silence', async () => {
  let answer: ReturnType<Agent> = 401;
  const { codesAfter } = watching(() => answer);
  expect(await codesAfter(1_000)).toBe('');

  answer = 'silent';
  expect(await codesAfter(3 * MINUTE_MS)).toBe('');
  expect(await codesAfter(3 * MINUTE_MS)).toBe('agent-files-unknown');

  answer = 200;
  expect(await codesAfter(MINUTE_MS)).toBe('agent-files-open');
});
