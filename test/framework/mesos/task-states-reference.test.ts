import { expect, test } from 'vitest';
import { renderTaskStates } from '../../../src/framework/mesos/task-states.ts';

test('docs/reference/task-states.md is up to date', async () => {
  await expect(renderTaskStates()).toMatchFileSnapshot('../../../docs/reference/task-states.md');
});
