import { planRestore } from '../../../src/backup/restore/restore-plan.ts';
import { parseTarget } from '../../../src/backup/restore/restore-target.ts';
import type { History } from '../../../src/undo/history/history.ts';
import { keysAt } from '../../../src/undo/history/keys-at.ts';
import { createMemoryWorkDirectory } from '../../backup/memory-work-directory.ts';
import type { ModelArchive } from '../../backup/recovery/model-archive.ts';
import { never } from '../../backup/sample-log.ts';

export function historyIn({ archive }: ModelArchive, { usesIndex = false } = {}): History {
  const reading = { archive, work: createMemoryWorkDirectory(), usesIndex, signal: never };
  return {
    ...reading,
    plan: (moment, epoch) => planRestore(archive, parseTarget(moment), { epoch, nowMs: 1e6, signal: never }),
    keysAt: (plan, selection) => keysAt(selection, { ...reading, plan }),
  };
}
