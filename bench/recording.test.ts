import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { keepRecording } from './recording.ts';

test.for([0, 2])('a recording with %i of 3 writes is refused, and not kept', async (writes) => {
  const path = join(tmpdir(), randomUUID());
  const recording = { events: Array.from({ length: writes }, () => Buffer.of(1)), snapshot: Buffer.of() };

  await expect(keepRecording(recording, 3, path)).rejects.toThrow(`only ${writes} of 3 writes`);
  expect(existsSync(path)).toBe(false);
});
