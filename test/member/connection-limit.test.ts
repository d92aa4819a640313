import { createServer } from 'node:http';
import { Socket } from 'node:net';
import { expect, test } from 'vitest';
import { limitConnections } from '../../src/member/connection-limit.ts';

test('a burst of connections does not exceed the limit', () => {
  const server = createServer();
  const closeIdle = limitConnections(server, 2);
  const sockets = Array.from({ length: 5 }, () => new Socket());
  for (const socket of sockets) server.emit('connection', socket);
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, true, true, false, false]);
  closeIdle();
});
