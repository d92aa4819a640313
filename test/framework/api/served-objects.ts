import type { TestContext } from 'vitest';
import type { Archive } from '../../../src/backup/log/archive.ts';
import { passingOver } from '../../../src/backup/store/unreadable-parts.ts';
import type { ApiOptions } from '../../../src/framework/api/api.ts';
import { createStandbyApi } from '../../../src/framework/api/api-standby.ts';
import { createServedBackups } from '../../../src/framework/archiving/served-backups.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import type { PlaceName } from '../../../src/protocol/record/recovery.ts';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { startApiServer } from '../../../src/runtime/scheduler/api-server.ts';
import { silentLogger } from '../../silent-logger.ts';
import { clock } from '../../wait.ts';
import { record } from '../fixtures.ts';
import { apiOf, gateOf } from './api-fixture.ts';

export const TOKEN = 'the-token-that-may-undo';
export const WEAK_TOKEN = 'the-token-that-operates';

/** The API of a scheduler in epoch 1 that has these archives, behind a standby. Returns the standby's URL. */
export async function serveBackups(
  context: TestContext,
  view: PublishedView,
  archives: Partial<Record<PlaceName, Archive>>,
  {
    audit,
    ...others
  }: { readonly audit?: ApiOptions['gate']['audit'] | undefined } & Pick<ApiOptions, 'drills'> = {},
): Promise<string> {
  const places = Object.entries(archives).map(([name, whole]) => ({
    name: name as PlaceName,
    open: async () => ({ ...whole, store: passingOver(whole.store), whole, hasNextEpoch: async () => false }),
  }));
  const serve = createServedBackups({ places, record, clock });

  const tokens = [
    { secret: TOKEN, name: 'ann', role: 'destroy' },
    { secret: WEAK_TOKEN, name: 'bob', role: 'operate' },
  ] as const;
  const api = apiOf(view, {
    ...others,
    backups: () => serve,
    gate: gateOf(null, { configured: 'roles', tokens }, audit),
  });

  const listen = async (app: typeof api): Promise<string> => {
    const server = await startApiServer(() => app, { listen: '127.0.0.1', port: 0 });
    context.onTestFinished(server.close);
    return `http://127.0.0.1:${server.port}`;
  };
  const leader = await listen(api);

  const { relay, close } = createHttpTransport();
  context.onTestFinished(close);
  const liveness = () => ({ role: 'standby', leader, terms: 0 }) as const;
  return await listen(
    createStandbyApi({ liveness, ownUrl: () => 'http://standby', relay, clock, log: silentLogger }),
  );
}
