import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Account } from '../../../src/install/start/systemd-account.ts';
import { createCopy, inspectCopy } from '../../../src/install/start/systemd-files.ts';
import { temporaryDirectory } from '../../proxy/proxy-process.ts';

test.for<[text: string, hasChanged: boolean]>([
  ['key\r\n', false],
  ['\uFEFFkey\n', false],
  ['other\n', true],
])('a key that is saved as %j restarts the service: %s', async ([text, hasChanged], context) => {
  const home = temporaryDirectory(context);
  writeFileSync(join(home, 'archive.key'), 'key\n');

  const copy = createCopy('archive.key', 'archive-key-file', Buffer.from(text));
  expect(await inspectCopy(home, copy, { user: 'root', uid: 0 } as Account)).toMatchObject({ hasChanged });
});
