import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { beforeEach, describe, expect, it } from 'vitest';
import { type ClientGateway, startClientGateway } from '../../../src/runtime/trial/client-gateway.ts';
import { freePorts } from '../../wait.ts';

const host = '127.0.0.1';

describe('the client gateway', () => {
  let [port, echoPort, deadPort] = [0, 0, 0];
  let gateway: ClientGateway;
  beforeEach(async () => {
    [port = 0, echoPort = 0, deadPort = 0] = await freePorts(3);
    const echo = createServer((socket) => socket.pipe(socket)).listen(echoPort, host);
    await once(echo, 'listening');
    gateway = await startClientGateway({ host, port });
    return () => {
      gateway.close();
      echo.close();
    };
  });

  it('skips a member that is down', async () => {
    gateway.forwardTo([`http://${host}:${deadPort}`, `http://${host}:${echoPort}`]);
    expect(await text(connect(port, host).end('hello'))).toBe('hello');
  });

  it('disconnects a client if no member is up', async () => {
    gateway.forwardTo([`http://${host}:${deadPort}`]);
    expect(await text(connect(port, host))).toBe('');
  });

  it('disconnects its clients when it is closed', async () => {
    gateway.forwardTo([`http://${host}:${echoPort}`]);
    const client = connect(port, host);
    client.write('hello');
    await once(client, 'data');
    gateway.close();
    expect(await text(client)).toBe('');
  });

  it('disconnects the clients of a former member', async () => {
    gateway.forwardTo([`http://${host}:${echoPort}`]);
    const client = connect(port, host);
    client.write('hello');
    await once(client, 'data');
    gateway.forwardTo([`http://${host}:${deadPort}`]);
    expect(await text(client)).toBe('');
  });

  it('reports an address that is in use', async () => {
    await expect(startClientGateway({ host, port })).rejects.toThrow(
      `--gateway ${host}:${port} cannot be used`,
    );
  });
});
