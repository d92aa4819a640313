import { expect, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { ask, canWrite } from '../tls/requests.ts';
import { stateOf } from './scheduler-process.ts';

test('with --tls=required, a member serves only the holders of issued certificates', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1 });
  trial.start('--cluster-size', '1');
  const [seat] = (await trial.inStage('closed')).record.seats;
  const { client = 0, peer = 0, supervisor = 0 } = seat?.ports ?? {};
  const { identity, paths } = await trial.issue('app');
  expect(await canWrite(client, identity)).toBe(true);
  expect(await canWrite(client, {})).toBe(false);
  expect(await canWrite(client, { ca: identity.ca })).toBe(false);
  expect((await ask(peer, identity, '/members')).status).toBe(0);
  expect((await ask(supervisor, { ca: identity.ca }, '/v1/status')).status).toBe(401);

  await trial.scheduler().stop();
  const direct = ['status', '--direct', '--state-dir'];
  expect(await runCli([...direct, stateOf(trial.directory)])).toMatchObject({ code: 0 });
  const withoutKey = [...direct, trial.archive, '--member', `127.0.0.1:${supervisor}`];
  expect(await runCli(withoutKey)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('ETCDCTL_CERT'),
  });
  const files = { ETCDCTL_CACERT: paths.ca, ETCDCTL_CERT: paths.cert, ETCDCTL_KEY: paths.key };
  expect(await runCli(withoutKey, files)).toMatchObject({ code: 0 });
});
