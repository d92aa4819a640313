import { testAlteredArchive } from './altered-archive.ts';

/** `npm run test:archive` runs thousands of iterations. */
testAlteredArchive('unit', Number(process.env['RUNS'] ?? 60));
