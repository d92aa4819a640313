import { expect, test } from 'vitest';
import { renderUnsupported } from '../../../src/local/master/state/unsupported.ts';

test('docs/reference/local-mesos-limits.md is up to date', async () => {
  await expect(renderUnsupported()).toMatchFileSnapshot('../../../docs/reference/local-mesos-limits.md');
});
