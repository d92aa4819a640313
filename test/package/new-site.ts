import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { openSite, type Site } from '../../scripts/package/site.ts';
import { DEFAULT_DATA_SIZE } from '../../src/install/setup/choices.ts';
import { assertFitsPackage } from '../../src/install/setup/dcos.ts';
import { createDirectory } from '../../src/install/setup/new-directory.ts';
import type { GivenOptions } from '../../src/protocol/options/options.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';

/** Writes a configuration directory as `init --run-with dcos` does, and reads it as `npm run package` does. */
export async function newSite(
  context: TestContext,
  options: Partial<GivenOptions> = {},
  directory: string = join(temporaryDirectory(context), 'etcd'),
): Promise<Site> {
  const given = { archive: '/mnt/archive', ...options };
  const facts = { runWith: 'dcos', client: 'other', dataSize: DEFAULT_DATA_SIZE } as const;
  await createDirectory(directory, { ...facts, given }, assertFitsPackage);

  return await openSite({ directory, archive: undefined, client: 'other' }, null);
}
