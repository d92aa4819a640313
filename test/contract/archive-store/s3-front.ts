import { once } from 'node:events';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { Transform } from 'node:stream';
import { createServer } from 'node:tls';

const SLOW = { every: 20, factor: 10 };

/** What lies between a user and an S3 server: TLS, connections that stay open, and answers of which some are slow. */
export interface S3Front {
  readonly endpoint: string;
  /** Every 20th answer takes ten times as long. */
  latencyMs: number;
  answers: number;
  close(): Promise<void>;
}

export async function startS3Front(
  port: number,
  tls: { readonly key: string; readonly cert: string },
): Promise<S3Front> {
  const sockets = new Set<Socket>();
  const server = createServer({ ...tls, noDelay: true }, (client) => {
    const upstream = connect({ port, host: '127.0.0.1', noDelay: true });
    let isAsked = false;
    const delayed = new Transform({
      transform: (part: Buffer, _encoding, done) => {
        if (!isAsked) return done(null, part);
        isAsked = false;
        front.answers += 1;
        setTimeout(
          () => done(null, part),
          front.latencyMs * (front.answers % SLOW.every === 0 ? SLOW.factor : 1),
        );
      },
    });
    sockets.add(client);
    client.on('data', () => {
      isAsked = true;
    });
    client.on('close', () => sockets.delete(client) && upstream.destroy());
    for (const socket of [client, upstream]) socket.on('error', () => client.destroy());
    client.pipe(upstream).pipe(delayed).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const front: S3Front = {
    endpoint: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    latencyMs: 20,
    answers: 0,
    close: async () => {
      for (const socket of sockets) socket.destroy();
      await once(server.close(), 'close');
    },
  };
  return front;
}
