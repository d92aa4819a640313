import fc from 'fast-check';
import { SEED } from './seed.ts';

/* Runs before each test file. Left alone, fast-check takes its seed from the clock. */

fc.configureGlobal({ seed: SEED });
