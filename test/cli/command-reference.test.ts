import { expect, test } from 'vitest';
import { renderCommandReference } from './command-reference.ts';

test('docs/reference/commands.md is up to date', async () => {
  await expect(await renderCommandReference()).toMatchFileSnapshot('../../docs/reference/commands.md');
});
