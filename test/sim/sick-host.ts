import { type Clock, type StateStore, StateStoreError } from '../../src/base/ports.ts';
import type { SimState } from './sim-state.ts';

/** What is wrong with the schedulers' hosts. A scenario changes the fields. */
export interface SickHost {
  /** How far their clocks are ahead. */
  skewMs: number;
  /** With `hides-result`, a write is stored but fails, and nothing can be read. */
  store: 'works' | 'refuses' | 'hangs' | 'hides-result';
}

/** Lets `host` decide whether the record can be saved. */
export function onSickHost(state: SimState, host: SickHost, clock: Clock): SimState {
  const answered = <T>(result: T): T => {
    if (host.store === 'hides-result') throw new StateStoreError('unavailable', 'the connection was lost');
    return result;
  };
  const sick = (store: StateStore): StateStore => ({
    ...store,
    save: async (bytes, version) => {
      while (host.store === 'hangs') await clock.sleep(1_000);
      if (host.store === 'refuses') throw new StateStoreError('unavailable', 'the simulated disk is full');
      return answered(await store.save(bytes, version));
    },
    load: () => (host.store === 'hides-result' ? store.load().then(answered) : store.load()),
  });
  return {
    ...state,
    open: async (by) => {
      const opened = await state.open(by);
      return { ...opened, store: sick(opened.store) };
    },
  };
}
