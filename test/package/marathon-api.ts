import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'vitest';
import type { App, MarathonApps } from './marathon.ts';

/**
 * Serves Marathon's API for apps as tasks reach it on open source DC/OS, without a login. Returns its loopback port.
 * @param adapt fits an app that a task has sent to the test's agents
 */
export async function serveMarathon<A extends App>(
  context: TestContext,
  apps: Pick<MarathonApps<A, unknown>, 'put' | 'remove' | 'kill' | 'answer'>,
  adapt: (app: A) => A = (app) => app,
): Promise<number> {
  const sent = new Map<string, string>();
  const answer = (method: string, url: string, body: string): object | null => {
    const [, id = '', query] = /^\/v2\/apps(\/[^?]*)\??(.*)$/.exec(url) ?? [];
    if (method === 'GET') return apps.answer(url);

    const [, owner, taskId] = /^(.+)\/tasks\/(.+)$/.exec(id) ?? [];
    if (method === 'DELETE' && owner && taskId)
      return apps.kill(owner, decodeURIComponent(taskId)) ? {} : null;

    const exists = apps.answer(`/v2/apps${id}`) !== null;
    if (method === 'PUT' && query === 'force=true&partialUpdate=false') {
      // An unchanged app keeps its version and its tasks.
      if (!exists || sent.get(id) !== body) apps.put(adapt(JSON.parse(body) as A));
      sent.set(id, body);
      return {};
    }

    if (method !== 'DELETE' || !exists) return null;
    void apps.remove(id).catch(() => undefined);
    return {};
  };

  const server = createServer((request, response) => {
    text(request)
      .then((body) => answer(request.method ?? '', request.url ?? '', body))
      .then(
        (found) => response.writeHead(found === null ? 404 : 200).end(JSON.stringify(found ?? {})),
        (error: unknown) => response.writeHead(422).end(String(error)),
      );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}
