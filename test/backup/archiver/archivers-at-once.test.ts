import { testArchiversAtOnce } from './archivers-at-once.ts';

/** `npm run test:archive` runs thousands of iterations. */
testArchiversAtOnce('unit', Number(process.env['RUNS'] ?? 100));
