import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { freePorts, until } from '../wait.ts';
import { scenarioEtcd } from './binaries.ts';
import { startExternalCluster } from './external-cluster.ts';

/* What each command makes of a time at which the follower was away. */

const WAIT_MS = 60_000;
const FOLLOWER_MS_MAX = 5 * 60_000;
/** More than the log's precision. */
const AWAY_MS = 3_000;

/** Revision 2 was watched. Revisions 3 and 4 were written while no follower ran, with `awayTime` between them. */
async function createArchive(context: TestContext, signal: NodeJS.Signals) {
  const etcd = await startExternalCluster(context, scenarioEtcd());
  const [port] = await freePorts(1);
  const archive = `--archive ${join(etcd.directory, 'archive')}`;

  const follow = (): (() => Promise<unknown>) => {
    const { promise: when, resolve } = Promise.withResolvers<null>();
    const line = `backup follow ${archive} --archive-key-file=none --endpoints ${etcd.url} --state-dir ${join(etcd.directory, 'state')} --port ${port}`;
    const ended = runCli(line.split(' '), {}, { signal, when }, FOLLOWER_MS_MAX);
    const stop = async (): Promise<unknown> => {
      resolve(null);
      return await ended;
    };
    context.onTestFinished(async () => void (await stop()));
    return stop;
  };
  const awaitArchived = (archivedRevision: string): Promise<unknown> =>
    until(`revision ${archivedRevision}`, WAIT_MS, async () => {
      const response = await fetch(`http://127.0.0.1:${port}/v1/follower`, {
        signal: AbortSignal.timeout(WAIT_MS),
      });
      expect(await response.json()).toMatchObject({ healthy: true, archive: { archivedRevision } });
      return true;
    });

  const stop = follow();
  await awaitArchived('1');
  await etcd.run('put /app/password revoked');
  await awaitArchived('2');
  await stop();

  await etcd.run('put /app/password good');
  const awayMs = Date.now();
  await until('the absence is long enough', WAIT_MS, () => Date.now() - awayMs > AWAY_MS);
  await etcd.run('put /app/password bad');
  follow();
  await awaitArchived('4');

  const run = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await runCli(`${line} ${archive}`.split(' '));
    return `exit ${code}\n${stdout}${stderr}`;
  };
  return { etcd, run, awayTime: new Date(awayMs).toISOString() };
}

test.for(['SIGTERM', 'SIGKILL'] as const)(
  'a moment after %s is refused, and a range widens',
  async (signal, context) => {
    const { etcd, run, awayTime } = await createArchive(context, signal);
    const undo = `backup undo /app/password --overwrite --yes --endpoints ${etcd.url}`;
    const restore = `restore --snapshot-file ${join(etcd.directory, 'restored.db')}`;

    for (const line of [`${undo} --to`, `${restore} --to`, 'backup get /app/password --at', 'backup diff 2'])
      expect(await run(`${line} ${awayTime}`)).toMatch(/^exit 1.*any revision from 2 to 4/s);
    expect(await etcd.content()).toBe('/app/password bad');

    const range = `backup log --from ${awayTime} --to ${awayTime}`;
    expect(await run(`${range} --values`)).toMatch(
      /^exit 0\nbetween \S+ and \S+ +3 .*good\nbetween \S+ and \S+ +4 .*bad\n/,
    );
    expect(await run(`${range} --json`)).toMatch(/"revision":"3","atMs":\d+,"earliestMs":\d+/);
    expect(await run(`${range} --summary --verbose`)).toMatch(
      /Revisions 3 to 4 were written between \S+ and/,
    );
    expect(await run('backup list')).toMatch(/can be restored: .* to 4 \(between .* and /);

    const report = await run(`${restore} --to ${new Date().toISOString()}`);
    expect(report).toMatch(/^exit 0.*revision 4, written between \S+ and .*the archive ends there/s);

    expect(await run(`${undo} --to 2 --until ${awayTime}`)).toMatch(/^exit 0.*taken\s+as\s+4/s);
    expect(await etcd.content()).toBe('/app/password revoked');
  },
);
