import { expect, test } from 'vitest';
import type { OldSurvey } from '../../../src/protocol/record/move.ts';
import { untestedOf } from '../../../src/reconcile/recovery/rehearsal.ts';
import { seat } from '../../framework/fixtures.ts';

const SURVEY: OldSurvey = {
  voters: 1,
  agreeing: [],
  differing: [],
  v2: 'off',
  isDirect: true,
  hasElections: false,
  tookMs: 0,
};

test('a rehearsal names a separate volume for the log as untested', () => {
  const untestedWith = (wal: { volumeId: string; diskMb: number } | null): string =>
    untestedOf({ survey: SURVEY }, [seat({ wal })]).join();
  expect(untestedWith(null)).not.toContain('--wal-disk');
  expect(untestedWith({ volumeId: 'wal', diskMb: 1024 })).toContain('--wal-disk');
});
