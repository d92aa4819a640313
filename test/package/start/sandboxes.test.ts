import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { assert, expect, test } from 'vitest';
import { createOrderKey } from '../../../src/protocol/signature.ts';
import { startAdminRouter } from '../../cli/admin-router.ts';
import { runCli } from '../../cli/run-cli.ts';
import { skipUnless, skipWithout } from '../../needs.ts';
import { outputOf } from '../../production/trial.ts';
import { temporaryDirectory } from '../../proxy/proxy-process.ts';
import { openSmallDisk } from '../../small-disk.ts';
import { runUntilStopped, until } from '../../wait.ts';
import { renderApp } from '../cosmos.ts';
import { filesShowing } from '../secret-search.ts';
import { awaitMembers, routeToEtcd, startTestDcos, WAIT_MS_MAX } from './test-dcos.ts';

const run = promisify(execFile);
const [TOKEN, VALUE] = [randomBytes(32).toString('hex'), randomBytes(32).toString('hex')];
const ARCHIVE_BYTES = 8 * 2 ** 20;

const filesWithSecrets = (...directories: readonly string[]): Promise<readonly string[]> =>
  filesShowing([TOKEN, VALUE], directories);

test('no sandbox ever shows a key, a token or a value', async (context) => {
  const scheduler = { order_key_secret: 'order-key' };
  skipWithout(context, 'openssl');
  const disk = await openSmallDisk(temporaryDirectory(context), { sizeBytes: ARCHIVE_BYTES });
  skipUnless(context, disk !== null, 'the right to mount');
  assert(disk !== null);
  context.onTestFinished(async () => await disk.close());
  const dcos = await startTestDcos(context);
  const inDcos = (pattern: string): readonly string[] => globSync(join(dcos.directory, pattern));
  const router = await startAdminRouter('etcd', () => routeToEtcd(dcos), undefined, dcos.marathon.answer);
  context.onTestFinished(router.close);
  const dcosEtcd = (...args: readonly string[]) =>
    runCli(
      ['--as-dcos-subcommand', ...args],
      { ...router.environment, ETCD_MESOS_API_TOKEN: TOKEN },
      null,
      WAIT_MS_MAX,
    );
  await dcos.addSecrets({ roles: `${TOKEN} admin destroy\n`, 'order-key': createOrderKey().pem });
  const options = {
    service: { tls: 'required', api_roles_secret: 'roles' },
    node: { count: 1 },
    archive: { directory: join(disk.path, 'archive') },
  };

  const app = renderApp({ ...options, scheduler });
  dcos.marathon.put(app);
  expect(outputOf(await dcosEtcd('status'))).toContain('healthy');
  const [{ scheduler: first }] = await dcos.marathon.deployed('etcd');
  const issued = join(dcos.directory, 'issued');
  outputOf(await dcosEtcd('tls', 'issue', 'alice', '--out', issued));
  const client = [
    `--endpoints=${(await awaitMembers(first, 1)).endpoints.client[0]}`,
    '--cacert=ca.pem',
    '--cert=alice.crt',
    '--key=alice.key',
  ];
  const put = (value: string) =>
    run('etcdctl', [...client, '--command-timeout=60s', 'put', 'key', value], { cwd: issued });
  await put(VALUE);

  // A crash during a test restore would leave what can be seen meanwhile.
  const stopLooking = runUntilStopped(async (signal) => {
    while (!signal.aborted) expect(await filesWithSecrets(first.sandbox)).toEqual([]);
  });
  outputOf(await dcosEtcd('backup', 'now').finally(stopLooking));
  expect((await first.view()).archive?.lastFull?.verifiedAtMs).toEqual(expect.any(Number));

  const filler = join(disk.path, 'filler');
  expect(() => writeFileSync(filler, Buffer.alloc(ARCHIVE_BYTES))).toThrow('ENOSPC');
  await put(VALUE + randomBytes(30_000).toString('hex'));
  await until('the spool to be used', WAIT_MS_MAX, async () => {
    const { archive, warnings } = await first.view();
    return Number(archive?.spooledBytes) > 0 && JSON.stringify(warnings).includes('loses its buffer');
  });
  await dcos.deploy(renderApp({ ...options, scheduler: { ...scheduler, standby: true } }));
  rmSync(filler);
  // The spool is compressed, so a search for the value would prove nothing.
  const heads = globSync(join(first.sandbox, 'state/spool/[0-9]*')).map((file) =>
    readFileSync(file, 'latin1').slice(0, 16),
  );
  expect(new Set(heads)).toEqual(new Set(['etcd-mesos seal1']));
  expect(await filesWithSecrets(...inDcos('mesos/agents/*/volumes'))).not.toEqual([]);

  const last = await dcos.deploy({ ...app, env: { ...app.env, SDK_UNINSTALL: 'true' } });
  await until('the uninstall', WAIT_MS_MAX, async () => (await last.view()).uninstall?.done);
  await dcos.marathon.remove('etcd');
  expect(inDcos('sandbox-*')).toHaveLength(4);
  expect(await filesWithSecrets(...inDcos('{sandbox-*,mesos/agents}'))).toEqual([]);
  expect(readFileSync(join(first.sandbox, 'scheduler.log'), 'utf8')).not.toContain('zookeeper unreachable');

  // The archive of the first installation keeps the scheduler from starting.
  dcos.marathon.put(app);
  expect(await dcosEtcd('status')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(
      /exited with status 8.*\n.*8 means.*\n.*dcos task log --completed etcd\.instance-/,
    ),
  });
  await dcos.marathon.remove('etcd');
  const { stdout } = await run('du', ['-cm', ...inDcos('sandbox-*')]);
  expect(Number(/(\d+)\s+total/.exec(stdout)?.[1])).toBeLessThan(5);
});
