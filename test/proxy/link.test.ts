import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer as createHttp2Server } from 'node:http2';
import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { ignore, Link } from '../../src/proxy/gateway/link.ts';
import { OriginCheck } from '../../src/proxy/gateway/origin-check.ts';
import { socketAddressOf } from '../../src/proxy/members/address.ts';
import { listenForClients } from '../../src/runtime/proxy/client-listeners.ts';
import { writeNow } from '../../src/runtime/proxy/write-now.ts';
import { silentLogger } from '../silent-logger.ts';
import { startFakeMember } from './fake-member.ts';

test.for([
  ['directly', writeNow],
  ['through copies', () => 0],
] as const)(
  'a draining link that writes %s sends GOAWAY, and the response in flight arrives whole',
  async ([, write], context) => {
    const payload = randomBytes(1024 * 1024);
    const goAway = Promise.withResolvers<void>();
    const etcd = createHttp2Server((_request, response) => {
      response.write(payload);
      void goAway.promise.then(() => response.end(payload));
    });
    const address = socketAddressOf((await startFakeMember(context, 'a', etcd)).address.client);
    let link: Link | undefined;
    const listeners = await listenForClients([{ host: '127.0.0.1', port: 0 }], {
      flag: '--listen',
      log: silentLogger,
      accept: function accept(client) {
        link = new Link(client.on('error', ignore), address, {
          writeNow: write,
          origins: new OriginCheck([]),
          onRefused: ignore,
          onEarlyError: ignore,
          onEnd: (_, isUnused) => isUnused && accept(client),
        });
      },
    });
    const session = connect(listeners.urls[0] ?? '').on('goaway', () => goAway.resolve());
    context.onTestFinished(() => {
      session.destroy();
      listeners.close();
    });
    const stream = session.request({ ':path': '/' });
    await once(stream, 'response');
    link?.drain(0, Number.POSITIVE_INFINITY);
    expect((await buffer(stream)).equals(Buffer.concat([payload, payload]))).toBe(true);
  },
);
