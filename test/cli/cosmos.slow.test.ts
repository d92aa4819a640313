import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Hono } from 'hono';
import { afterAll, beforeAll, beforeEach, describe, expect, type TestContext, test } from 'vitest';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { merge } from '../../src/runtime/dcos/package-template.ts';
import { type ApiServer, startApiServer } from '../../src/runtime/scheduler/api-server.ts';
import { PROGRAM } from '../built-program.ts';
import { sampleArchive, sampleView } from '../framework/sample-view.ts';
import { lacks } from '../needs.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { type AdminRouter, startAdminRouter } from './admin-router.ts';
import { runCli } from './run-cli.ts';

interface Request {
  readonly appId: string;
  readonly options?: object;
  readonly replace?: boolean;
}

const DEFAULTS = { node: { count: 3, mem: 2048 } };
const INSTALLED = { service: { name: '/team/etcd' }, node: { mem: 4096 } };
const ARCHIVED = { ...INSTALLED, archive: { directory: '/mnt/archive' } };
const DCOS_ETCD = ['--as-dcos-subcommand', '--name=/team/etcd'];

const packaged = (name: string): Buffer => readFileSync(join(import.meta.dirname, '../../package', name));
const PACKAGE = {
  version: '1.0',
  config: JSON.parse(`${packaged('config.json')}`) as object,
  resource: JSON.parse(`${packaged('resource.json')}`) as object,
  marathon: { v2AppMustacheTemplate: packaged('marathon.json.mustache').toString('base64') },
};

/** `null` while the scheduler is down, as it is after a bad option. */
let view: PublishedView | null;
/** What the router answers before it reaches the scheduler again. */
let hiccups: number[];
/** `null` while Marathon is away. */
let app: object | null;
let stored: object | null;
let failure: Response | null;

/** The two service endpoints of Cosmos. Like the original, they insist on their media types and on `replace`. */
const cosmos = new Hono().post('/cosmos/service/:action', async ({ req }) => {
  const action = req.param('action');
  const mediaType = (part: string) =>
    `application/vnd.dcos.service.${action}-${part}+json;charset=utf-8;version=v1`;
  if (req.header('content-type') !== mediaType('request') || req.header('accept') !== mediaType('response')) {
    return refusal('not_valid', 'wrong media type');
  }
  const { appId, options = {}, replace } = await req.json<Request>();
  if (failure !== null && action === 'update') return failure;
  if (appId !== '/team/etcd') return refusal('MarathonAppNotFound', `no app ${appId}`);
  const answer = (fields: object) =>
    Response.json({
      package: PACKAGE,
      resolvedOptions: stored && merge(DEFAULTS, stored),
      ...fields,
    });
  if (action === 'describe') return answer({ upgradesTo: ['1.1', '1.2'], downgradesTo: [] });
  if (replace === undefined) return refusal('not_parsed', 'replace is missing');

  stored = replace ? options : merge(stored ?? {}, options);
  return answer({ marathonDeploymentId: 'deployment-1' });
});

cosmos.get('/v1/view', () => Response.json(view));

function refusal(type: string, message: string, data: object | null = null): Response {
  return Response.json({ type, message, data }, { status: 400 });
}

function optionsFile(context: TestContext, text: string): string {
  const file = join(temporaryDirectory(context), 'options.json');
  writeFileSync(file, text);
  return `--options=${file}`;
}

describe.skipIf(lacks('openssl'))('with the DC/OS package manager', () => {
  let server: ApiServer;
  let router: AdminRouter;
  const dcosEtcd = (...args: readonly string[]) => runCli([...DCOS_ETCD, ...args], router.environment);

  beforeAll(async () => {
    server = await startApiServer(() => cosmos, { listen: '127.0.0.1', port: 0 });
    const url = `http://127.0.0.1:${server.port}`;
    router = await startAdminRouter(
      'team/etcd',
      () => hiccups.shift() ?? (view === null ? 502 : url),
      url,
      (path) => (path === '/v2/apps/team/etcd' && app !== null ? { app } : null),
    );
  });
  beforeEach(() => {
    [stored, failure, view, hiccups, app] = [INSTALLED, null, sampleView(), [], null];
    router.requests.length = 0;
  });
  afterAll(async () => {
    await router.close();
    await server.close();
  });

  test('update start merges the options, and describe prints them with the defaults', async (context) => {
    const update = await dcosEtcd('update', 'start', optionsFile(context, '{"node": {"count": 5}}'));
    expect(update).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('dcos etcd --name=/team/etcd update status'),
    });
    expect(JSON.parse((await dcosEtcd('describe')).stdout)).toEqual({
      ...INSTALLED,
      node: { count: 5, mem: 4096 },
    });
  });

  test('--replace drops the stored options, and the options can come from stdin', async () => {
    const args = [PROGRAM, ...DCOS_ETCD, 'update', 'start', '--options=stdin', '--replace', '--json'];
    const running = promisify(execFile)(process.execPath, args, {
      env: { ...router.environment, ETCD_MESOS_API_TOKEN: 'secret' },
    });
    const options = { ...INSTALLED, node: { count: 5 } };
    running.child.stdin?.end(JSON.stringify(options));
    expect(JSON.parse((await running).stdout)).toMatchObject({ marathonDeploymentId: 'deployment-1' });
    expect(stored).toEqual(options);
    expect(JSON.stringify(router.requests)).not.toContain('secret');
  });

  test.for([
    [{ etcd: { quota_backend_bytes: 2 ** 33 } }, /node\.disk/],
    [{ service: { role: 'other' } }, /service\.role cannot be changed from team__etcd-role to other/],
    [{ scheduler: { zk: 'zk://zk.example/other' } }, /scheduler\.zk cannot be changed/],
  ] as const)(
    '%j would end the scheduler, and is sent only with --no-check',
    async ([options, message], context) => {
      const command = ['update', 'start', optionsFile(context, JSON.stringify(options))];
      const { code, stderr } = await dcosEtcd(...command);
      expect([code, stderr, stored]).toEqual([1, expect.stringMatching(message), INSTALLED]);
      expect(stderr).not.toMatch(/NODE_DISK|ETCD_MESOS_|--disk/);
      await dcosEtcd(...command, '--no-check');
      expect(stored).toMatchObject(options);
    },
  );

  test.for([
    ['once', [503]],
    ['every time', [502, 503, 504]],
  ] as const)('a forbidden change is refused although the router fails %s', async ([, statuses], context) => {
    hiccups = [...statuses];
    const { stderr } = await dcosEtcd(
      'update',
      'start',
      optionsFile(context, '{"service": {"role": "other"}}'),
    );
    expect([stderr, stored]).toEqual([expect.stringContaining('service.role cannot be changed'), INSTALLED]);
  });

  test('without an answer, a harmless update is sent, and says what is unknown', async (context) => {
    view = null;
    expect(await dcosEtcd('update', 'start', optionsFile(context, '{}'))).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('unknown whether its restart loses buffered revisions'),
    });
  });

  test('a forbidden change that has ended the scheduler can be taken back', async (context) => {
    stored = merge(INSTALLED, { service: { role: 'other' } });
    view = null;
    app = { tasks: [], lastTaskFailure: { taskId: 'etcd.1', message: 'Command exited with status 10' } };
    const file = optionsFile(context, '{"service": {"role": "team__etcd-role"}}');
    expect(await dcosEtcd('update', 'start', file)).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('was not checked, because Marathon shows that the scheduler fails'),
    });
  });

  test('a message quotes the user’s value as it is, and advises in the package’s words', async (context) => {
    const file = optionsFile(context, '{"etcd": {"flags": "--auto-compaction-retention=1h"}}');
    expect((await dcosEtcd('update', 'start', file)).stderr).toMatch(
      /etcd\.flags is "--auto-compaction-retention=1h"; --auto-compaction-retention is refused: .* and set etcd\.auto_compaction_retention_hours/s,
    );
  });

  test.for([
    ['answers', sampleView({ archive: sampleArchive() })],
    ['is silent', null],
  ] as const)('only none ends the backups of a scheduler that %s', async ([, shown], context) => {
    [stored, view] = [ARCHIVED, shown];
    const replaceWith = (options: object) =>
      dcosEtcd('update', 'start', '--replace', optionsFile(context, JSON.stringify(options)));

    const { code, stderr } = await replaceWith(INSTALLED);
    expect([code, stderr, stored]).toEqual([1, expect.stringContaining('archive.s3_url=none'), ARCHIVED]);
    expect(await replaceWith({ ...INSTALLED, archive: { s3_url: 'none' } })).toMatchObject({ code: 0 });
  });

  test('an update warns that it loses the buffered revisions', async (context) => {
    stored = ARCHIVED;
    view = sampleView({
      archive: sampleArchive({ state: 'away', archivedRevision: '7', seenRevision: '90' }),
    });
    expect(await dcosEtcd('update', 'start', optionsFile(context, '{}'))).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('revisions 8 to 90 are not archived yet, and a restart loses'),
    });
  });

  test('update start without package options goes to the scheduler', async () => {
    await dcosEtcd('update', 'start');
    const changes = router.requests.filter(({ line }) => line.startsWith('POST'));
    expect(changes).toMatchObject([{ line: 'POST /service/team/etcd/v1/plans/update/start' }]);
  });

  test('package-versions lists the versions, and leaves the upgrade to start', async () => {
    expect((await dcosEtcd('update', 'package-versions')).stdout).toBe(
      'Current package version: 1.0\nUpgrades: 1.1, 1.2\nDowngrades: none\n',
    );
    expect(await dcosEtcd('update', 'start', '--package-version=1.1')).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/run that release’s etcd-mesos start/),
    });
  });

  test.for([
    ['[]', [], 'must contain a JSON object'],
    ['{"service": {"api_token": hunter2}}', [], /at line 1 column 27\n/],
    ['{}', ['--wait'], 'cannot be used with'],
    [null, ['--options=/no/such/file'], '/no/such/file cannot be used'],
    [null, ['--replace'], '--replace needs --options'],
  ] as const)('the options %s with %j are not sent', async ([text, flags, message], context) => {
    const file = text === null ? [] : [optionsFile(context, text)];
    expect(await dcosEtcd('update', 'start', ...file, ...flags)).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(message),
    });
    expect(router.requests).toEqual([]);
  });

  test('each violation of the schema is shown, also that of a rule about several options', async (context) => {
    const report = (keyword: string, message: string, more = {}) => ({
      keyword,
      message,
      instance: { pointer: '' },
      ...more,
    });
    const anyOf = report('anyOf', 'no match', {
      reports: { 0: [report('required', 'Set a or b')], 1: [report('not', 'matched')] },
    });
    const errors = [
      report('enum', 'is not odd', { instance: { pointer: '/node/count' } }),
      report('allOf', 'no match', { reports: { '/allOf/0': [], '/allOf/1': [anyOf] } }),
    ];
    failure = refusal('JsonSchemaMismatch', 'invalid options', { errors });
    expect((await dcosEtcd('update', 'start', optionsFile(context, '{}'))).stderr).toContain(
      'invalid options\n  node.count: is not odd\n  Set a or b\n  Nothing was changed.',
    );
  });

  test.for([
    [401, 'dcos auth login'],
    [403, 'Ask an administrator'],
    [200, 'may have been applied'],
    [502, 'is down or restarting'],
    [504, 'may have been applied'],
  ] as const)('a page with the status %i is explained', async ([status, hint], context) => {
    failure = new Response('<html><h1>A page</h1></html>', { status });
    expect(await dcosEtcd('update', 'start', optionsFile(context, '{}'))).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining(hint),
    });
    expect(router.requests.filter(({ line }) => line.endsWith('/update'))).toHaveLength(1);
  });

  test('describe fails for an unknown service, and for one without stored options', async () => {
    expect(await dcosEtcd('describe', '--name=other')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('dcos package list'),
    });
    stored = null;
    expect(await dcosEtcd('describe')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('has not stored the options'),
    });
  });
});
