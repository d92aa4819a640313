import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { describeError } from '../../../src/base/errors.ts';
import type { Logger } from '../../../src/base/ports.ts';
import { LINK_PROTOCOL, openAgentLink } from '../../../src/local/processes/agent-link.ts';
import { createFixedLeader } from '../../../src/local/processes/leadership.ts';
import { startMaster } from '../../../src/local/processes/master-process.ts';
import { createSystemIds } from '../../../src/runtime/machine/ids.ts';
import { createSystemRandom } from '../../../src/runtime/machine/random.ts';
import { silentLogger } from '../../silent-logger.ts';
import { statusOfAgentLink } from '../agent-link-status.ts';
import { clock, until } from '../container-world.ts';

const SECRET = 'the secret of this test';

async function masterUrlWith(agentSecret: string | undefined): Promise<string> {
  const master = await startMaster({
    port: 0,
    clock,
    ids: createSystemIds(),
    logger: silentLogger,
    agentSecret,
  });
  onTestFinished(() => master.close());
  return master.url;
}

/** Returns the first thing that happens to an agent's link: `up`, `message` or a warning. */
async function outcomeOf(url: string, secret: string | undefined): Promise<string> {
  const happened: string[] = [];
  const logger: Logger = {
    ...silentLogger,
    warn: (_event, fields) => void happened.push(describeError(fields?.['error'])),
  };
  const link = openAgentLink({
    leader: createFixedLeader(url),
    secret,
    clock,
    random: createSystemRandom(),
    logger,
    onUp: () => void happened.push('up'),
    onDown: () => undefined,
    onMessage: () => void happened.push('message'),
  });

  await until('an outcome', () => happened.length > 0);
  await link.close();
  return happened[0] ?? '';
}

/** A server that accepts every agent, echoes its proof, and gives it an order at once. */
async function startImpostor(): Promise<{ readonly url: string; readonly heard: IncomingHttpHeaders[] }> {
  const heard: IncomingHttpHeaders[] = [];
  const server = createServer().on('upgrade', ({ headers }, socket: Duplex) => {
    heard.push(headers);
    const answer = `connection: Upgrade\r\nupgrade: ${LINK_PROTOCOL}\r\nx-link-proof: ${headers['x-link-proof']}`;
    socket.on('error', () => undefined).end(`HTTP/1.1 101 OK\r\n${answer}\r\n\r\n{"kind":"ping"}\n`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());

  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, heard };
}

test.for([
  [SECRET, SECRET, /^up$/],
  [undefined, undefined, /^up$/],
  [SECRET, undefined, /HTTP 401, because agents must authenticate/],
  [SECRET, 'another secret', /HTTP 401, because agents must authenticate/],
  [undefined, SECRET, /does not know the secret/],
] as const)('a master with %s and an agent with %s: %s', async ([ofMaster, ofAgent, outcome]) => {
  expect(await outcomeOf(await masterUrlWith(ofMaster), ofAgent)).toMatch(outcome);
});

test('a server on the master’s port is not obeyed, and learns nothing that opens the master', async () => {
  const { url, heard } = await startImpostor();

  expect(await outcomeOf(url, SECRET)).toContain('does not know the secret');
  expect(JSON.stringify(heard)).not.toContain(SECRET);

  const headers = heard.find((one) => 'x-link-proof' in one) ?? {};
  expect(headers).toHaveProperty('upgrade');
  expect(await statusOfAgentLink(await masterUrlWith(SECRET), headers)).toBe(401);
});
