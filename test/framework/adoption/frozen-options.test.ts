import { describe, expect, it } from 'vitest';
import { type LogKind, type StateStore, StateStoreError } from '../../../src/base/ports.ts';
import { refuseFrozen } from '../../../src/framework/adoption/frozen-options.ts';
import type { SchedulerConfig } from '../../../src/framework/config.ts';
import { silentLogger } from '../../silent-logger.ts';
import { CONFIG, record, seat } from '../fixtures.ts';

function logs(): Pick<StateStore, 'append' | 'read'> & { readonly entries: string[]; fails: boolean } {
  const entries: string[] = [];
  const store = {
    entries,
    fails: false,
    append: (_kind: LogKind, entry: string) => {
      entries.push(entry);
      return Promise.resolve();
    },
    read: () =>
      store.fails ? Promise.reject(new StateStoreError('unavailable', 'away')) : Promise.resolve(entries),
  };
  return store;
}

const withMember = record({ seats: [seat()] });
const framework = (changes: Partial<SchedulerConfig['framework']>): SchedulerConfig => ({
  ...CONFIG,
  framework: { ...CONFIG.framework, ...changes },
});

describe('options that cannot change', () => {
  const start = async (
    store: ReturnType<typeof logs>,
    config: SchedulerConfig,
    stored: typeof withMember | null = withMember,
  ) =>
    await refuseFrozen(stored ?? record(), stored === null, {
      config,
      store: store as unknown as StateStore,
      log: silentLogger,
    });

  it('are rejected if they differ from the first start, as long as there are members', async () => {
    const store = logs();
    await start(store, CONFIG, null);
    await start(store, CONFIG);
    expect(store.entries).toHaveLength(1);
    for (const [changed, option, before, now] of [
      [framework({ role: 'other' }), '--role', CONFIG.framework.role, 'other'],
      [
        { ...CONFIG, storage: { ...CONFIG.storage, kind: 'sandbox' as const } },
        '--storage',
        'persistent',
        'sandbox',
      ],
    ] as const) {
      await expect(start(store, changed)).rejects.toMatchObject({
        code: 'option-frozen',
        message: expect.stringContaining(
          `${option} cannot be changed from "${before}" to "${now}"`,
        ) as string,
        hint: expect.stringMatching(`Set ${option}[ =]${before} again`) as string,
      });
    }
    await start(store, framework({ role: 'other' }), record());
    await start(store, framework({ role: 'other' }));
    await expect(start(store, CONFIG)).rejects.toMatchObject({ code: 'option-frozen' });
  });

  it('are stored if missing, and accepted if the stored values cannot be read', async () => {
    const store = logs();
    await start(store, CONFIG);
    expect(store.entries).toHaveLength(1);
    store.fails = true;
    expect(await start(store, framework({ role: 'other', user: 'root' }))).toBeUndefined();
  });

  it('tell the first user, whatever the option and the role have become', async () => {
    const store = logs();
    await start(store, CONFIG, null);
    await start(store, framework({ role: 'other', user: 'etcd' }), record());

    expect(await start(store, framework({ role: 'other', user: 'root' }))).toBe(CONFIG.framework.user);
  });
});
