import { expect, onTestFinished, test, vi } from 'vitest';
import { progressView, viewBefore } from '../../src/cli/operations/scheduler-restart.ts';
import { createSchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { startApiServer } from '../../src/runtime/scheduler/api-server.ts';
import { apiOf } from '../framework/api/api-fixture.ts';
import { sampleView } from '../framework/sample-view.ts';
import { freePorts, until } from '../wait.ts';

test('a waiting command outlasts a scheduler that is down', async () => {
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => stderr.mockRestore());
  const [port = 0] = await freePorts(1);

  const view = progressView(createSchedulerClient(`http://127.0.0.1:${port}`));
  await until('the notice', 30_000, () => stderr.mock.calls.length > 0);
  expect(stderr).toHaveBeenCalledWith('the scheduler is unavailable; waiting up to 5m for it\n');

  const api = apiOf(sampleView());
  const server = await startApiServer(() => api, { listen: '127.0.0.1', port });
  onTestFinished(() => server.close());
  expect((await view).members).toEqual(sampleView().members);
});

test('only a command with --wait waits for a scheduler that has just started', async () => {
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => stderr.mockRestore());
  const [port = 0] = await freePorts(1);
  let api = apiOf(null);
  const server = await startApiServer(() => api, { listen: '127.0.0.1', port });
  onTestFinished(() => server.close());
  const client = createSchedulerClient(`http://127.0.0.1:${port}`);

  await expect(viewBefore(client, {})).rejects.toMatchObject({ code: 'not-ready' });

  const view = viewBefore(client, { wait: true });
  await until('the notice', 30_000, () => stderr.mock.calls.length > 0);
  api = apiOf(sampleView());
  expect((await view).members).toEqual(sampleView().members);
});
