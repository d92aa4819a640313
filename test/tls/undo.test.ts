import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { timeText } from '../../src/backup/restore/restore-target.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { runCli } from '../cli/run-cli.ts';
import { s3ServerProgram, startS3Server } from '../contract/archive-store/s3-server.ts';
import { skipUnless } from '../needs.ts';
import { outputOf, PHASE_MS_MAX } from '../production/trial.ts';
import { enableAuthentication } from '../real-etcd/users.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { clock, until } from '../wait.ts';

/** Runs etcdctl, and waits until its write is archived. */
async function etcdctl(trial: RecoveryTrial, flags: readonly string[], ...args: readonly string[]) {
  const [leader] = await trial.members();
  const all = [
    '--endpoints',
    clientUrlOf(leader),
    '--dial-timeout=30s',
    '--command-timeout=30s',
    '-w',
    'json',
  ];
  const answer = JSON.parse(execFileSync('etcdctl', [...all, ...flags, ...args], { encoding: 'utf8' })) as {
    readonly header: { readonly revision: number };
    readonly count?: number;
  };
  await trial.awaitArchived(BigInt(answer.header.revision));
  return { revision: String(answer.header.revision), count: answer.count ?? 0 };
}

test('a closed cluster gets back a key that a restore discarded, from an encrypted archive in S3', async (context) => {
  const program = s3ServerProgram();
  skipUnless(context, program !== null, 'an S3 server');
  const server = await startS3Server(program ?? '');
  context.onTestFinished(() => server.close());
  const { environment } = server;
  const trial = await startRecoveryTrial(context, { environment });
  const [keyFile, endpoint] = [join(trial.directory, 'key'), server.front.endpoint];
  writeFileSync(keyFile, randomBytes(32).toString('hex'));
  const place = ['--archive', 's3://bucket/etcd'];
  trial.start(
    ...place,
    '--archive-s3-endpoint',
    endpoint,
    '--archive-s3-path-style',
    'true',
    '--archive-key-file',
    keyFile,
  );
  await trial.inStage('closed');
  const { flags } = await trial.issue('alice');
  const backup = async (...args: readonly string[]): Promise<string> => {
    const archive = [...place, '--s3-endpoint', endpoint, '--s3-path-style', '--key-file', keyFile];
    const access = {
      ETCD_MESOS_TOKEN_FILE: trial.tokenFile,
      ETCD_MESOS_SCHEDULER: trial.scheduler().apiUrl() ?? '',
    };
    return outputOf(
      await runCli(['backup', ...args, ...archive], { ...environment, ...access }, null, PHASE_MS_MAX),
    );
  };

  await trial.awaitArchived(1n);
  const kept = await etcdctl(trial, flags, 'put', '/app/kept', 'one');
  await etcdctl(trial, flags, 'put', '/app/discarded', 'two');
  const then = timeText(clock.wallMs());
  await trial.command('restore', '--into-cluster', '--to', kept.revision, '--yes');
  await trial.recovered(2);
  await etcdctl(trial, flags, 'put', '/app/newer', 'three');

  expect(await backup('log', '--from', '1h ago')).toMatch(
    /^\S+ +2 {2}created {2}\/app\/kept\n-- Epoch 2 began .* revision 2 of epoch 1\.\n.*add --epoch 1\.\n\S+ +\d{10} {2}created {2}\/app\/newer\n$/,
  );
  expect(JSON.parse(await backup('diff', then, 'head', '--values', '--json'))).toEqual([
    { kind: 'deleted', key: '/app/discarded', before: 'two' },
    { kind: 'created', key: '/app/newer', after: 'three' },
  ]);
  expect(await backup('undo', '--prefix', '/app/', '--to', then, '--yes')).toContain('1 key: put back');
  expect(await etcdctl(trial, flags, 'get', '/app/', '--prefix')).toMatchObject({ count: 3 });
});

test('with etcd’s authentication and no TLS, undo needs the password', async (context) => {
  const trial = await startRecoveryTrial(context, { isOpen: true });
  const passwordFile = join(trial.directory, 'password');
  writeFileSync(passwordFile, 'a-password\n');
  trial.start('--archive', trial.archive, '--etcd-password-file', passwordFile);
  await trial.awaitArchived(1n);
  await enableAuthentication(clientUrlOf((await trial.members())[0]));
  const root = ['--user', 'root:a-password'];
  const { revision } = await etcdctl(trial, root, 'put', '/app/a', 'one');
  await etcdctl(trial, root, 'del', '/app/a');
  await until('the scheduler to notice the authentication', PHASE_MS_MAX, async () => {
    const { authentication } = await trial.scheduler().view();
    return authentication;
  });
  const undo = ['backup', 'undo', '/app/a', '--to', revision, '--archive', trial.archive, '--yes'];
  expect((await trial.cli(...undo)).stderr).toContain('--etcd-password-file');
  expect(await trial.command(...undo, '--etcd-password-file', passwordFile)).toContain('1 key: put back');
  expect(await etcdctl(trial, root, 'get', '/app/a')).toMatchObject({ count: 1 });
});
