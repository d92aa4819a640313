import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { createLocalMaster } from '../../src/local/cluster/local-master.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { listeningUrls } from '../../src/runtime/machine/listening-urls.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { clock, freePorts, until } from '../wait.ts';

test('a server that takes the port while the master starts is not sent the credentials', async (context) => {
  const [port = 0] = await freePorts(1);
  const http = createHttpTransport();
  let looks = 0;
  const master = createLocalMaster(
    {
      port,
      home: temporaryDirectory(context),
      command: { words: ['sleep', '60'] },
      restarts: false,
      headers: { authorization: 'Basic secret' },
    },
    {
      clock,
      http,
      environment: process.env,
      variables: {},
      listeningUrls: async (pid) => await listeningUrls(pid).finally(() => (looks += 1)),
    },
  );
  const failure = master.start().catch((error: unknown) => error);
  await until('the master’s process', 10_000, () => looks > 0);

  const heard: unknown[] = [];
  const server = createServer(({ headers }, response) => {
    heard.push(headers);
    response.end();
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => http.close());
  await expect(master.ask('GET', '/slaves', null)).rejects.toThrow('is not running');
  server.close();
  await master.terminate('SIGKILL');

  expect(heard).toEqual([]);
  expect(await failure).toMatchObject({ code: 'start-failed' });
});
