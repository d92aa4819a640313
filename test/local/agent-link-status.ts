import { once } from 'node:events';
import { type IncomingHttpHeaders, type IncomingMessage, request } from 'node:http';
import { LINK_PATH, LINK_PROTOCOL } from '../../src/local/processes/agent-link.ts';

/** Asks a local master for an agent's connection, and returns the HTTP status. 101 means that it is admitted. */
export async function statusOfAgentLink(masterUrl: string, given: IncomingHttpHeaders = {}): Promise<number> {
  const headers = { ...given, connection: 'Upgrade', upgrade: LINK_PROTOCOL };
  const attempt = request(`${masterUrl}${LINK_PATH}`, { headers }).end();

  const answer = await Promise.race([once(attempt, 'response'), once(attempt, 'upgrade')]);
  const { socket, statusCode = 0 } = answer[0] as IncomingMessage;
  socket.destroy();

  return statusCode;
}
