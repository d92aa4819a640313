import type { UninstallNote } from '../../src/base/ports.ts';

/** An in-memory note of an uninstall, which outlives the schedulers that use it. */
export function createMemoryNote(): UninstallNote {
  let stored: Uint8Array | null = null;
  return {
    place: 'memory',
    load: () => Promise.resolve(stored),
    save: (bytes) => {
      stored = bytes.slice();
      return Promise.resolve();
    },
    remove: () => {
      stored = null;
      return Promise.resolve();
    },
  };
}
