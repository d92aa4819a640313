import { expect, onTestFinished, test } from 'vitest';
import { listenForSchedulers } from '../../src/member/http-server.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { createMembersHttp } from '../../src/runtime/http/members-http.ts';
import { silentLogger } from '../silent-logger.ts';
import { freePorts, until } from '../wait.ts';
import { createModelWorld } from './model-member.ts';

test.for(['reader', 'supervisor'] as const)(
  'a download that the %s abandons releases the data file',
  async (side) => {
    const stop = { reader: new AbortController(), supervisor: new AbortController() };
    const events: string[] = [];
    async function* endless(): AsyncGenerator<Uint8Array> {
      try {
        for (;;) yield Buffer.alloc(2 ** 16);
      } finally {
        events.push('closed');
      }
    }
    const release = (): void => void events.push('released');
    const file = { sizeBytes: 2 ** 40, chunks: endless(), cancelled: stop.supervisor.signal, release };
    const supervisor = { ...(await createModelWorld().start()), dataFile: async () => file };
    const [port = 0] = await freePorts(1);
    const server = await listenForSchedulers({ supervisor, hosts: ['127.0.0.1'], port, log: silentLogger });
    const http = createHttpTransport();
    onTestFinished(async () => void (await Promise.all([server.close(), http.close()])));

    const chunks = createMembersHttp(http).dataFile(
      `http://127.0.0.1:${port}`,
      { sha256: '', ticket: '' },
      stop.reader.signal,
    );
    await chunks[Symbol.asyncIterator]().next();
    stop[side].abort();
    await until('the transfer has ended', 10_000, async () => events.length === 2);
    expect(events).toEqual(['closed', 'released']);
  },
);
