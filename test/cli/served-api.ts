import type { PublishedView } from '../../src/protocol/api/view.ts';
import type { OperatorCommand } from '../../src/reconcile/commands.ts';
import { startApiServer } from '../../src/runtime/scheduler/api-server.ts';
import { apiOf, gateOf } from '../framework/api/api-fixture.ts';

export const TOKENS = { read: 'r'.repeat(32), operate: 'o'.repeat(32), destroy: 'd'.repeat(32) } as const;

export interface ServedApi extends AsyncDisposable {
  readonly url: string;
  /** The commands that the API has let through. */
  readonly commands: readonly OperatorCommand[];
}

/** Serves the real API with a token for each role, as a closed cluster has. */
export async function serveClosedApi(
  view: PublishedView,
  others: Parameters<typeof apiOf>[1] = {},
): Promise<ServedApi> {
  const commands: OperatorCommand[] = [];
  const roles = ['read', 'operate', 'destroy'] as const;
  const tokens = roles.map((role) => ({ secret: TOKENS[role], name: role, role }));
  const api = apiOf(view, {
    gate: gateOf(null, { tokens, configured: 'roles', tls: 'required' }),
    submit: (command) => {
      commands.push(command);
      return Promise.resolve({ outcome: 'done', message: 'accepted' });
    },
    ...others,
  });
  const server = await startApiServer(() => api, { listen: '127.0.0.1', port: 0 });
  return { url: `http://127.0.0.1:${server.port}`, commands, [Symbol.asyncDispose]: () => server.close() };
}
