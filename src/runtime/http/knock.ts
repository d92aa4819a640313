import { connect } from 'node:net';
import { hasCode } from '../../base/errors.ts';

/** A host that refuses a connection is alive too. */
export type Knock = 'accepted' | 'refused' | 'silent';

export interface Door {
  readonly host: string;
  readonly port: number;
}

/** Opens a connection, and sends nothing. */
export async function knock({ host, port }: Door, timeoutMs: number): Promise<Knock> {
  const socket = connect({ host, port, timeout: timeoutMs });

  return await new Promise<Knock>((resolve) => {
    socket.on('connect', () => resolve('accepted'));
    socket.on('timeout', () => resolve('silent'));
    socket.on('error', (error) => resolve(hasCode(error, 'ECONNREFUSED') ? 'refused' : 'silent'));
  }).finally(() => socket.destroy());
}
