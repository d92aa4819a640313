import dns from 'node:dns';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { createArchive } from '../../src/backup/log/archive.ts';
import { judgeChoices } from '../../src/install/check/check-choices.ts';
import type { CheckLine, SetupCheck } from '../../src/install/check/check-line.ts';
import { judgePermissions, readMesos } from '../../src/install/check/check-master.ts';
import { judgeRoom } from '../../src/install/check/check-room.ts';
import { checkSetup } from '../../src/install/check/check-setup.ts';
import { usersIn } from '../../src/install/check/check-update.ts';
import { resolveOptions } from '../../src/protocol/options/option-sources.ts';
import type { SchedulerOptions } from '../../src/protocol/options/options.ts';
import { masterAcls } from '../../src/protocol/permissions.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { createLogger } from '../../src/runtime/log/logger.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { connectZooKeeper } from '../../src/runtime/state/ensembles.ts';
import { CREATOR_ACL } from '../../src/zookeeper/port.ts';
import { runCli } from '../cli/run-cli.ts';
import { s3ServerProgram, startS3Server } from '../contract/archive-store/s3-server.ts';
import { startMesos } from '../mesos-under-test.ts';
import { lacks, lacksZooKeeper } from '../needs.ts';
import { PHASE_MS_MAX, startTrial, type Trial } from '../production/trial.ts';
import { startTcpProxy, type TcpProxy } from '../tcp-proxy.ts';
import { until } from '../wait.ts';
import { startZooKeeper } from '../zookeeper-server.ts';
import { stateOf } from './scheduler-process.ts';
import { agentNames, smallAgents } from './small-agents.ts';

const SECRET = 'the-secret-of-the-frameworks';
const ANY = { type: 'ANY' };
const USER = userInfo().username;
const never = new AbortController().signal;
const s3Program = s3ServerProgram();

/** Each framework has what `permissions` prints, except for one action. */
const LACKING = { etcd: null, other: null, weak: 'create_volumes', blind: 'view_flags' } as const;

function strictAcls(): object {
  const operator = { principals: { values: ['operator'] } };
  const acls: Record<string, unknown[]> = {
    register_agents: [{ principals: ANY, agents: ANY }],
    deactivate_agents: [{ ...operator, agents: ANY }],
    view_roles: [{ ...operator, roles: ANY }],
  };
  for (const [name, lacking] of Object.entries(LACKING)) {
    const scope = { principal: `${name}-principal`, role: `${name}-role`, user: USER };
    const needed = masterAcls({ ...scope, preReservedRole: null, storage: 'persistent' });
    for (const [action, entries] of Object.entries(needed))
      if (action !== lacking) acls[action] = [...(acls[action] ?? []), ...entries];
  }
  return { permissive: false, ...acls };
}

let trial: Trial;
let silent: TcpProxy;
/** Started first, because it waits for a timeout. */
let withSilentMaster: Promise<SetupCheck>;

const at = (name: string): string => join(trial.directory, name);

function fileWith(name: string, text: string): string {
  writeFileSync(at(name), text, { mode: 0o700 });
  return at(name);
}

type Changes = Readonly<Record<string, string>>;

function argumentsWith(changes: Changes = {}): readonly string[] {
  const good = {
    master: trial.mesos.masterAddress,
    'secret-file': at('secret'),
    'etcd-binary': at('sound-etcd'),
    'state-dir': at('empty/state'),
    archive: at('empty/backups/etcd'),
    'archive-key-file': 'none',
    user: userInfo().username,
    cpus: '0.1',
    mem: '256',
    disk: '1024',
    'quota-backend-bytes': '64MiB',
  };
  return Object.entries({ ...good, ...changes }).map(([name, value]) => `--${name}=${value}`);
}

const optionsWith = (changes?: Changes): SchedulerOptions =>
  resolveOptions({ argv: argumentsWith(changes), environment: {}, file: null }).options;
const check = (changes?: Changes): Promise<SetupCheck> =>
  checkSetup(optionsWith(changes), createSystemClock(), never);
const textOf = ({ result, observed, advice }: Omit<CheckLine, 'topic'>): string =>
  `${result}: ${observed}${advice === null ? '' : ` | ${advice}`}`;
const about = (topic: CheckLine['topic'], { lines }: SetupCheck): string =>
  lines
    .filter((line) => line.topic === topic)
    .map(textOf)
    .join('\n');
const failedTopics = ({ lines }: SetupCheck): readonly string[] =>
  lines.filter(({ result }) => result === 'failed').map(({ topic }) => topic);

beforeAll(async () => {
  const agents = smallAgents(agentNames(4)).map((agent, index) => ({ ...agent, zone: `zone-${index % 3}` }));
  const principals = ['operator', ...Object.keys(LACKING).map((name) => `${name}-principal`)];
  const credentials = Object.fromEntries(principals.map((principal) => [principal, SECRET]));
  trial = await startTrial('check', agents, { access: { credentials, acls: strictAcls() } });
  fileWith('secret', SECRET);
  fileWith('sound-etcd', '#!/bin/sh\necho etcd Version: 3.6.99\n');
  mkdirSync(at('empty'));
  silent = await startTcpProxy(1);
  silent.freeze();
  withSilentMaster = check({
    master: `http://127.0.0.1:${silent.port}`,
    'state-dir': at('a'),
    archive: at('b'),
  });
  await until('all agents', PHASE_MS_MAX, async () => about('agents', await check()).includes('4 agents'));
});
afterAll(async () => {
  await silent?.close();
  await trial?.end(false);
});

describe('before the first start', () => {
  test('a good set-up passes, and each line says what was observed', async () => {
    const { code, stdout } = await runCli([
      'check',
      '--json',
      ...argumentsWith({ 'archive-copy': at('empty/copy') }),
    ]);
    const { ok, lines } = JSON.parse(stdout) as SetupCheck;
    expect(lines.map((line) => `${line.topic} ${textOf(line)}`)).toEqual(
      [
        /^options passed: .* hold a database of 64MiB$/,
        /^etcd passed: .*3\.6\.99 has no known defect$/,
        /^master passed: Mesos 1\./,
        /^permissions passed: .* etcd-principal /,
        /^permissions unknown: whether the agents have the user/,
        /^agents passed: .* 4 agents with room, in 3 known zones, with a spare/,
        /^state passed: .* holds no cluster yet/,
        /^archive passed: .* written and read back by the user/,
        /^copy passed: /,
        /^archive warning: .* on the scheduler’s own disk/,
      ].map((line) => expect.stringMatching(line)),
    );
    expect([code, ok]).toEqual([0, true]);
  });

  test('the command reads a file and the environment, names every failure, and prints no secret', async () => {
    const config = fileWith('options.json', JSON.stringify({ 'defragment-window': '02:00-04:00' }));
    const bad = argumentsWith({
      config,
      'etcd-binary': fileWith('defective-etcd', '#!/bin/sh\necho etcd Version: 3.5.1\n'),
      'state-dir': at('secret/state'),
      archive: '/proc/backups',
      'framework-name': 'weak',
    });
    const environment = { ETCD_MESOS_CLUSTER_SIZE: '5', ETCD_MESOS_API_TOKEN: SECRET };
    const { code, stdout, stderr } = await runCli(['check', ...bad], environment);
    const failed = [...stdout.matchAll(/^(\w+) +failed: /gm)].map(([, topic]) => topic);
    expect(failed).toEqual(['options', 'etcd', 'permissions', 'agents', 'state', 'archive']);
    const text = stdout.replaceAll(/\s+/g, ' ');
    expect(text).toContain('weak-principal lacks create_volumes for weak-role. Add what');
    expect(text).toContain('4 usable agents can take 4 of 5 members. Add agents');
    expect([code, stderr, stdout.includes(SECRET)]).toEqual([1, '', false]);
  });

  test.for([
    [{ mem: '1000' }, /^failed: .* 0 of 3 members\. agent-1: mem: 1032 MB needed, 1024 MB free/],
    [{ placement: '@zone:UNLIKE:zone-[12]' }, /^failed: .* 2 of 3 members\. agent-2: /],
    [
      { placement: '@zone:UNIQUE' },
      /^passed: .*zones\nwarning: no spare agent could replace agent-2, agent-3 /,
    ],
    [{ placement: '@zone:UNLIKE:zone-2' }, /\nwarning: zone zone-0 has 2 of 3 members/],
  ] as const)('the agents are judged by the scheduler’s rules: %o', async ([changes, wanted]) => {
    expect(about('agents', await check(changes))).toMatch(wanted);
  });

  test.for([
    [{ 'framework-name': 'blind' }, /^failed: blind-principal lacks view_flags, so /],
    [{ user: 'somebody' }, /^failed: .* lacks run_tasks for somebody, view_frameworks for somebody, /],
    [{ role: 'other-role' }, /^failed: .* lacks register_frameworks for other-role, /],
    [{ 'framework-name': 'weak', storage: 'sandbox' }, /^passed/],
  ] as const)('the permissions are judged by the master’s ACLs: %o', async ([changes, wanted]) => {
    expect(about('permissions', await check(changes))).toMatch(wanted);
  });

  test('what only other masters have is heeded too', async () => {
    const seen = await readMesos(optionsWith(), createSystemClock(), never);
    const permissions = (flags: Changes): string =>
      judgePermissions(
        { ...seen, flags: { ...seen.flags, ...flags } },
        usersIn({ mesos: seen, record: null }),
      )
        .map(textOf)
        .join('\n');
    expect(permissions({ authorizers: 'com_mesosphere_dcos_Authorizer' })).toMatch(/^unknown[^\n]*$/);
    expect(permissions({ roles: 'a,b' })).toMatch(/^failed: .* flag roles/);
    expect(permissions({ authenticate_http_readwrite: 'false' })).toMatch(
      /^failed: .* lacks view_frameworks/,
    );
    const roles = [{ name: 'etcd-role', quota: { limit: { mem: 600 } } }];
    expect(
      judgeRoom({ ...seen, roles })
        .map(textOf)
        .join('\n'),
    ).toMatch(/\nfailed: .* 3 members need 864 MB/);
    const usage = seen.usage.map((sums) => ({ ...sums, used_resources: { mem: 900 } }));
    expect(
      judgeRoom({ ...seen, usage })
        .map(textOf)
        .join(),
    ).toMatch(/^failed: .* 124 MB free/);
  });

  test('what a new cluster would be refused for fails, and a key that it would get does not', async () => {
    const unchosen = argumentsWith().filter((flag) => !flag.startsWith('--archive-key-file'));
    const { code, stdout } = await runCli(['check', ...unchosen]);
    expect([code, stdout]).toEqual([
      1,
      expect.stringMatching(/failed: a new cluster needs a file for the key/),
    ]);

    const found = await check({ 'archive-key-file': at('empty/new.key') });
    expect([found.ok, about('archive', found)]).toEqual([true, expect.stringMatching(/^passed: .* new key/)]);
  });

  test('a wrong secret fails, and leaves unknown what depends on the master', async () => {
    const found = await check({ 'secret-file': fileWith('wrong-secret', 'wrong') });
    expect(about('master', found)).toMatch(/^failed: .* 401.*credentials are missing or invalid/);
    expect([about('permissions', found), about('agents', found)].join('\n')).toMatch(
      /^unknown.*\nunknown.*$/,
    );
    expect(failedTopics(found)).toEqual(['master']);
  });

  test('a master that authenticates only frameworks finds a wrong secret too', async ({ onTestFinished }) => {
    const access = { credentials: { 'etcd-principal': SECRET }, realms: ['scheduler'] } as const;
    const mesos = await startMesos({ directory: at('lax'), agents: [], access });
    onTestFinished(() => mesos.close());
    const master = mesos.masterUrl;
    expect(failedTopics(await check({ master }))).toEqual(['agents']);
    expect(failedTopics(await check({ master, 'secret-file': fileWith('wrong-secret', 'wrong') }))).toEqual([
      'master',
    ]);
  });

  test('a master whose name resolves only inside DC/OS is unknown, and any other has failed', async () => {
    using _ = vi
      .spyOn(dns, 'lookup')
      .mockImplementation(((name: string, _: unknown, done: (error: Error) => void) =>
        process.nextTick(
          done,
          Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: 'ENOTFOUND' }),
        )) as never);
    const found = await check({ master: 'http://leader.mesos:5050' });
    expect([found.ok, about('master', found)]).toEqual([true, expect.stringMatching(/^unknown/)]);
    expect(failedTopics(await check({ master: 'http://master.invalid:5050' }))).toEqual(['master']);
  });

  test('another cluster’s archive is refused and not written to, unless it is to be restored', async () => {
    const archive = at('foreign');
    await createArchive(
      await openDirectoryArchiveStore(archive),
      { archiveId: crypto.randomUUID(), owner: 'them', atMs: 1 },
      never,
    );
    const before = readdirSync(archive, { recursive: true });
    expect(about('archive', await check({ archive }))).toMatch(
      /^failed: .* cluster them, which is not this one/,
    );
    expect(about('archive', await check({ archive, bootstrap: 'restore' }))).toMatch(/^passed/);
    expect(readdirSync(archive, { recursive: true })).toEqual(before);
  });

  test.skipIf(s3Program === null)(
    'a bucket is tested and left empty, and wrong credentials fail',
    async ({ onTestFinished }) => {
      const server = await startS3Server(s3Program ?? '');
      onTestFinished(() => server.close());
      const withKey = (key: string): Promise<SetupCheck> =>
        check({
          archive: 's3://bucket/etcd',
          'archive-s3-endpoint': `http://127.0.0.1:${server.port}`,
          'archive-s3-path-style': 'true',
          'archive-s3-credentials-file': fileWith(
            's3',
            `[default]\naws_access_key_id=test\naws_secret_access_key=${key}\n`,
          ),
        });
      expect(about('archive', await withKey(server.credentials.secretAccessKey))).toMatch(/^passed/);
      const files = readdirSync(join(server.directory, server.bucket), {
        recursive: true,
        withFileTypes: true,
      });
      expect(files.filter((file) => file.isFile())).toEqual([]);
      const refused = about('archive', await withKey('not-the-secret'));
      expect(refused).toMatch(/^failed: .*--archive-s3-credentials-file/);
      expect(refused).not.toContain('not-the-secret');
    },
  );

  test.skipIf(lacksZooKeeper())(
    'ZooKeeper is tested and left as it was, and a closed path fails',
    async ({ onTestFinished }) => {
      const server = await startZooKeeper();
      onTestFinished(() => server.dispose());
      const servers = [{ host: '127.0.0.1', port: server.port }];
      const owner = connectZooKeeper(
        servers,
        10_000,
        { user: 'owner', password: SECRET },
        createLogger({ level: 'silent' }),
      );
      onTestFinished(() => owner.close());
      const session = await owner.session();
      await session.create('/closed', new Uint8Array(), { acl: CREATOR_ACL });
      const state = async (path: string, more: Changes = {}): Promise<string> =>
        about('state', await check({ 'zk-framework-persist': `zk://${server.address}${path}`, ...more }));
      expect(await state('/not/yet')).toMatch(/^passed/);
      expect(await state('/closed')).toMatch(/^failed: .*denies access.*--zk-auth-file/);
      expect(await state('/closed', { 'zk-auth-file': fileWith('zk', `owner:${SECRET}`) })).toMatch(
        /^passed/,
      );
      expect([(await session.children('/')).toSorted(), await session.children('/closed')]).toEqual([
        ['closed', 'zookeeper'],
        [],
      ]);
    },
  );

  test('nothing was registered, reserved or left behind', async () => {
    const { facts } = await readMesos(optionsWith(), createSystemClock(), never);
    expect(facts.frameworks).toMatchObject({ frameworks: [], completed_frameworks: [] });
    expect(await trial.reservations()).toEqual(new Map());
    expect(readdirSync(at('empty'))).toEqual([]);
  });
});

describe.skipIf(lacks('etcd', 'setpriv'))('beside a running cluster', () => {
  let own: Changes;
  beforeAll(async () => {
    const backups = { archive: at('backups'), 'archive-key-file': fileWith('key', 'a'.repeat(64)) };
    // No agent has room for a second member of this size.
    own = { ...backups, 'state-dir': stateOf(trial.directory), mem: '600', port: new URL(trial.apiUrl).port };
    trial.start(
      '--secret-file',
      at('secret'),
      '--mem',
      '600',
      ...Object.entries(backups).map(([name, value]) => `--${name}=${value}`),
    );
    await trial.settled('a cluster with an archive', ({ archive }) => archive?.made === true);
  });

  test('its options pass, also on a host without its state', async () => {
    const found = await check(own);
    expect(failedTopics(found)).toEqual([]);
    expect(about('agents', found)).toMatch(/^passed: .* 4 agents .* with a spare/);
    expect(about('state', found)).toMatch(/^passed: .* holds the cluster /);
    expect(about('archive', found)).toContain(
      `passed: ${at('backups')} holds the archive of the cluster ${trial.record().cluster}`,
    );
    expect(failedTopics(await check({ ...own, 'state-dir': at('empty/state') }))).toEqual([]);
  });

  test('what it leaves open gets a warning, unless an option has chosen it', async () => {
    const judgeWithoutTls = async (changes: Changes): Promise<string> => {
      const options = optionsWith(changes);
      const mesos = await readMesos(options, createSystemClock(), never);
      const record = { ...trial.record(), tls: undefined };
      return judgeChoices(options, { mesos, record }).map(textOf).join('\n');
    };

    expect(about('options', await check(own))).not.toContain('warning');
    expect(await judgeWithoutTls(own)).toMatch(/^warning: anyone who reaches a member/);
    expect(await judgeWithoutTls({ ...own, tls: 'off' })).toBe('');
  });

  test('a wrong key, and a place that lacks its archive, fail', async () => {
    const wrongKey = await check({ ...own, 'archive-key-file': fileWith('wrong-key', 'b'.repeat(64)) });
    expect(about('archive', wrongKey)).toMatch(/^failed: .*key/);
    expect(about('archive', await check({ ...own, archive: at('unmounted') }))).toMatch(/^failed: .* lacks /);
  });

  test('a second cluster gets neither its room, its state nor its archive', async () => {
    const second = { 'framework-name': 'other' };
    expect(failedTopics(await check({ ...own, ...second }))).toEqual(['agents', 'state', 'archive']);
    // The master hides whether the first cluster's tasks run on its reservations.
    expect(about('agents', await check(second))).toMatch(/^unknown/);
  });

  test('an agent that gets no offers is no spare', async () => {
    const seated = trial.record().seats.map((seat) => trial.agentOf(seat));
    await trial.mesos.deactivateAgent([0, 1, 2, 3].find((index) => !seated.includes(index)) ?? -1);
    expect(about('agents', await check(own))).toContain('warning: no spare');
  });

  test('without a spare, a disk that fits only in place of the old one is an update that can never begin', async () => {
    for (const state of [own['state-dir'] ?? '', at('empty/state')]) {
      const found = await check({ ...own, 'state-dir': state, disk: '4000' });
      expect(about('agents', found)).toMatch(/failed: the update must move etcd-.* can never begin/);
    }
  });

  test('a larger quota with such a disk says how far it gets', async () => {
    const found = await check({ ...own, disk: '4000', 'quota-backend-bytes': '1GiB' });
    expect(failedTopics(found)).toEqual([]);
    expect(about('agents', found)).toMatch(
      /warning: the update must move .* a quota of 256MiB where they are/,
    );
  });

  test('a smaller quota is compared with the data, and is unknown without a scheduler', async () => {
    expect(about('options', await check(own))).toMatch(/passed: the database of .* fits a quota of 64MiB/);

    await trial.scheduler().stop();
    expect(about('options', await check(own))).toContain('unknown: whether the data fits');
  });
});

test('a master that hangs fails after a bounded time, and the other lines are there', async () => {
  const found = await withSilentMaster;
  expect(about('master', found)).toMatch(/^failed: .*no response within/);
  expect([failedTopics(found), about('archive', found)]).toEqual([
    ['master'],
    expect.stringMatching(/^passed/),
  ]);
});
