import { describe, expect, test } from 'vitest';
import type { AdoptionNote } from '../../../src/install/setup/adoption-note.ts';
import { SetupError } from '../../../src/install/setup/setup.ts';
import { changesBetween, describeChange, settingsOf } from '../../../src/install/start/changes.ts';
import { classifyFileChange } from '../../../src/install/start/classify-change.ts';
import { describeDifferences, hasChangedFile } from '../../../src/install/start/differences.ts';
import {
  bringsNewCa,
  type Consent,
  type Observation,
  type Plan,
  planProxy,
  planScheduler,
  revertsAfter,
} from '../../../src/install/start/plan.ts';
import type { Answer, SchedulerService, Sighting } from '../../../src/install/start/platform.ts';
import type { NamedFiles } from '../../../src/protocol/api/named-files.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import { type Locations, NO_LOCATIONS } from '../../../src/protocol/options/forgotten-locations.ts';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';
import { sampleArchive, sampleView } from '../../framework/sample-view.ts';

function optionsWith(values: object = {}) {
  const content = { master: 'http://old:5050', archive: '/mnt/archive', ...values };
  return resolveOptions({ argv: [], environment: {}, file: { name: 'options.json', content } }).options;
}

function answer(files: NamedFiles = {}, more: Partial<PublishedView> = {}): Answer {
  const view = sampleView();
  const scheduler = { ...view.scheduler, url: 'http://agent1:1', files };
  return {
    state: 'answers',
    view: { ...view, build: 'this', archive: sampleArchive(), scheduler, ...more },
    tasks: new Map(),
    notes: [],
  };
}

const step = (text: string) => ({ text, run: () => Promise.reject(new Error('a plan runs nothing')) });
const roles = (atStart: string, now: string, name = 'roles'): NamedFiles => ({
  'api-roles-file': { name, atStart, now },
});
const blockedBy = (code: string, message: string): Answer =>
  answer({}, { blocked: [{ code, message, slot: null }] });
const change = (name: string, before: string | undefined = '1') => ({
  changes: [classifyFileChange({ name, before, after: '2' })],
});
const installed = (fingerprint: string | null, values: object = {}) => ({
  installed: { fingerprint, options: optionsWith(values) },
});

const SERVICE: SchedulerService = {
  name: 'it',
  ...installed('ours'),
  hasState: null,
  build: 'this',
  copyLines: null,
  absentLocations: [],
  changes: [],
  outdated: [],
  problems: [],
  notes: [],
  prepare: [step('prepare')],
  restart: [step('restart')],
  tidy: [],
  revert: [],
};
const NO_CONSENT: Consent = { movesSite: false, replacesOther: false };
const SILENT: Sighting = { state: 'silent', why: 'timeout' };
const FAILED: Sighting = { state: 'failed', exit: { code: 10, report: '' }, isFinal: true };
const NOT_ITS_CLUSTER: Sighting = { state: 'failed', exit: { code: 14, report: '' }, isFinal: true };
const withOrderKey = (digest: string): Answer =>
  answer({ 'order-key-file': { name: 'order-key.pem', atStart: digest, now: digest } });
const ON_AGENTS = { copyLines: ['the loop'] };
const NEW_SITE = { master: 'http://new:5050', bootstrap: 'restore' };
const UNINSTALLED = answer({}, { uninstall: { confirmed: true, done: true, skipped: [] } });
const WITH_20_MIB = answer(
  {},
  { members: sampleView().members.map((member) => ({ ...member, dbSizeBytes: 20 * 1024 ** 2 })) },
);
const OTHER_KEY = answer({ 'archive-key-file': { name: 'archive.key', atStart: 'old', now: 'old' } });
const USES_BOTH = { usedLocations: { archive: '/mnt/archive', archiveCopy: '/mnt/far' } };
const ENCRYPTED = installed('ours', { 'archive-key-file': '/etcd/archive.key' });

interface Case extends Partial<SchedulerService>, Partial<Consent> {
  readonly originProblems?: readonly string[];
  readonly usedLocations?: Locations;
  readonly newFiles?: Readonly<Record<string, string>>;
  readonly values?: object;
  readonly sighting?: Sighting;
  readonly acceptsToken?: boolean;
  readonly adoption?: AdoptionNote;
}

function observationFor({ values, sighting = answer(), acceptsToken, ...rest }: Case): Observation {
  const digests = {
    'api-roles-file': { name: 'roles', digest: 'new' },
    'archive-key-file': { name: 'archive.key', digest: 'new' },
    'order-key-file': { name: 'order-key.pem', digest: 'ours' },
  };
  const wanted = {
    directory: '/etcd',
    given: {},
    files: { tlsCaCertificateFile: 'ca.pem' },
    newFiles: rest.newFiles ?? {},
    options: optionsWith(values),
    fingerprint: 'ours',
    digests,
    adoption: rest.adoption,
  };
  return {
    wanted,
    service: { ...SERVICE, ...rest },
    sighting,
    acceptsToken: acceptsToken ?? null,
    originProblems: rest.originProblems ?? [],
    usedLocations: rest.usedLocations ?? NO_LOCATIONS,
    storedMasters: ['http://old:5050'],
  };
}

const planFor = (given: Case): Plan | SetupError =>
  planScheduler(observationFor(given), { ...NO_CONSENT, ...given });

function accepted(plan: Plan | SetupError): Plan {
  if (plan instanceof SetupError) throw plan;
  return plan;
}

describe('a bare scheduler', () => {
  const adoption = { cluster: 'adopted', readableKey: null, readableCas: [], uid: null };
  const bare = { ...installed(null), acceptsToken: false, ...change('zk-auth-file', '') };

  test('is replaced by the directory that has adopted it, and does not return once it may be locked out', () => {
    const plan = accepted(planFor({ ...bare, adoption, sighting: answer({}, { cluster: 'adopted' }) }));
    expect(plan.steps.map(({ text }) => text)).toEqual(['prepare', 'restart']);
    expect(plan.mayRevert).toBe(false);
  });

  test.for<[string, string, Case]>([
    ['accepts none', 'init --adopt', {}],
    ['not the adopted one', 'init --adopt', { adoption, sighting: answer({}, { cluster: 'reinstalled' }) }],
    ['no scheduler answers', 'once its scheduler answers', { adoption, sighting: SILENT }],
  ])('is refused with “%s”, and the advice “%s”', ([message, advice, given]) => {
    expect(planFor({ ...bare, ...given })).toMatchObject({
      message: expect.stringContaining(message),
      hint: expect.stringContaining(advice),
    });
  });

  test('gets no TLS while its etcd would refuse clients during the switch', () => {
    const withEtcd = (etcdVersion: string): Case => {
      const members = sampleView().members.map((member) => ({ ...member, etcdVersion }));
      const state = { wanted: 'off', isChanging: false, servesPlain: true, servesTls: false } as const;
      const tls = { ...state, notices: [], authorities: [], members: [], issued: [] };
      return { values: { tls: 'required' }, sighting: answer({}, { members, tls }) };
    };
    expect(() => accepted(planFor(withEtcd('3.5.7')))).toThrow('may refuse clients');
    expect(planFor(withEtcd('3.5.8'))).not.toBeInstanceOf(SetupError);
  });
});

describe('a scheduler', () => {
  test.for<[string, Case]>([
    ['nothing differs', { sighting: answer(roles('new', 'new')) }],
    ['its agent has the new roles', { ...ON_AGENTS, sighting: answer(roles('old', 'new')) }],
    [
      'it gets the new roles',
      { live: [{ kind: 'file', name: 'roles' }], sighting: answer(roles('old', 'old')) },
    ],
    ['it is only silent', { sighting: SILENT }],
    ['it watches the backups', { sighting: blockedBy('archive-watched', 'watching') }],
    ['its image has another build', { build: null, sighting: answer({}, { build: 'older' }) }],
  ])('is left running if %s', ([, given]) => {
    expect(accepted(planFor(given)).steps.map(({ text }) => text)).toEqual(['prepare']);
  });

  test.for<[string, Case]>([
    ['it does not run', { installed: null, sighting: { state: 'stopped' } }],
    ['it has failed', { sighting: FAILED }],
    ['it has seen a living writer', { sighting: blockedBy('archive-in-use', 'nothing is restored') }],
    ['mem: 1 → 2', change('mem')],
    ['etcd-mesos: older → this', { sighting: answer({}, { build: 'older' }) }],
    ['etcd has changed', { sighting: answer({ 'etcd-binary': { name: 'etcd', atStart: 'a', now: 'b' } }) }],
    ['roles has changed', { sighting: answer(roles('old', 'old')) }],
    ['roles has changed', { ...ON_AGENTS, sighting: answer(roles('old', 'old', 'former-name')) }],
    ['its unit has changed', { outdated: [{ kind: 'unit' }] }],
  ])('is restarted because %s', ([reason, given]) => {
    const { reasons, steps } = accepted(planFor(given));
    expect([describeDifferences(reasons), steps.map(({ text }) => text)]).toEqual([
      [reason],
      ['prepare', 'restart'],
    ]);
  });

  test.for<[string, Case]>([
    ['another order key', { ...installed('theirs'), acceptsToken: true }],
    ['another order key', { ...installed('theirs'), sighting: withOrderKey('theirs') }],
    ['another order key', { ...installed('theirs'), sighting: FAILED }],
    ['the app /other already runs', { installed: null, twin: '/other', sighting: { state: 'stopped' } }],
    ['accepts none of the directory’s tokens', { ...installed(null), acceptsToken: false }],
    ['it has size 3', { ...installed(null), sighting: SILENT, values: { 'cluster-size': 1 } }],
    ['backups in /mnt/theirs', { ...installed(null, { archive: '/mnt/theirs' }), sighting: FAILED }],
    ['options cannot be read', { installed: { fingerprint: null, options: null }, sighting: FAILED }],
    ['--role cannot be changed', { values: { role: 'other' } }],
    ['--role cannot be changed', { values: { role: 'another' }, sighting: SILENT }],
    ['--storage cannot be changed', { values: { storage: 'sandbox' }, replacesOther: true }],
    ['#move-the-state-to-zookeeper', { values: { 'zk-framework-persist': 'zk://zk:2181/a' } }],
    ['another key than the backups', { sighting: OTHER_KEY }],
    ['--archive=none', { ...USES_BOTH, values: { archive: '' }, sighting: FAILED }],
    ['--archive-copy=none', USES_BOTH],
    ['the backups are encrypted', ENCRYPTED],
    ['cannot read a file', { ...installed('theirs'), replacesOther: true, problems: ['cannot read a file'] }],
    ['roles on agent1', { ...ON_AGENTS, sighting: answer(roles('old', 'old')) }],
    [
      'roles on agent2',
      { ...ON_AGENTS, sighting: { ...answer(), tasks: new Map([['agent2', roles('old', 'old')]]) } },
    ],
    ['a quota of 16MiB is too small', { values: { 'quota-backend-bytes': '16MiB' }, sighting: WITH_20_MIB }],
    ['too small for the database', { values: { disk: 560 }, sighting: WITH_20_MIB }],
    ['began empty', { originProblems: ['this cluster began empty'] }],
    ['still has the state', { values: NEW_SITE, movesSite: true, hasState: true }],
    ['an unfinished restore', installed('ours', NEW_SITE)],
  ])('is refused with “%s”', ([message, given]) => {
    expect(() => accepted(planFor(given))).toThrow(message);
  });

  test.for<[string, Case]>([
    [
      'release 0.6 accepts a token',
      { ...installed(null), acceptsToken: true, values: { 'cluster-size': 5 } },
    ],
    ['release 0.6 is silent, with the same size and locations', { ...installed(null), sighting: SILENT }],
    [
      'the operator replaces another cluster’s',
      { ...installed('theirs', { role: 'theirs' }), replacesOther: true },
    ],
    ['another directory’s has refused to act', { ...installed('theirs'), sighting: NOT_ITS_CLUSTER }],
    [
      'another directory’s runs with our key',
      { ...installed('theirs', { role: 'theirs' }), sighting: withOrderKey('ours') },
    ],
    [
      'the agents cannot have its new key yet',
      {
        ...installed('theirs'),
        ...ON_AGENTS,
        sighting: withOrderKey('theirs'),
        replacesOther: true,
        newFiles: { 'order-key.pem': 'new' },
      },
    ],
    ['a wrong role is taken back', { ...installed('ours', { role: 'wrong' }), sighting: FAILED }],
    [
      'there is no cluster yet',
      { values: { role: 'other' }, hasState: false, sighting: { state: 'stopped' } },
    ],
    ['the backups are declined', { ...USES_BOTH, values: { archive: 'none' } }],
    ['the second location is declined', { ...USES_BOTH, values: { 'archive-copy': 'none' } }],
    ['the second location becomes the first', { ...USES_BOTH, values: { archive: '/mnt/far' } }],
    [
      'a key that opens nothing is taken back',
      { ...ENCRYPTED, sighting: answer({}, { archive: sampleArchive({ state: 'refused' }) }) },
    ],
    ['a new location gets a new key', { values: { archive: '/mnt/new' }, sighting: OTHER_KEY }],
    [
      'a restore is repeated',
      { ...installed('ours', NEW_SITE), values: NEW_SITE, movesSite: true, hasState: true },
    ],
  ])('may be changed if %s', ([, given]) => {
    expect(planFor(given)).not.toBeInstanceOf(SetupError);
  });

  test.for<[string, boolean, Case, code: number | null]>([
    ['a bad option', true, change('mem'), 2],
    ['a frozen option', true, change('role'), 10],
    ['a key that was only added', true, change('archive-copy-key-file', ''), 2],
    ['an exit over its state', false, change('mem'), 8],
    ['a signal', false, change('mem'), null],
    ['no change of a value', false, { outdated: [{ kind: 'file', name: 'roles' }] }, 2],
    ['an earlier failure', false, { ...change('mem'), sighting: FAILED }, 2],
    ['--master', false, { ...change('master'), movesSite: true }, 2],
    ['an option for one start', false, { ...change('mem'), values: { bootstrap: 'adopt' } }, 2],
    ['the removal of one', false, { ...change('mem'), ...installed('ours', { bootstrap: 'adopt' }) }, 2],
    ['other tokens', false, change('api-roles-file'), 2],
    ['another key', false, change('tls-ca-key-file'), 2],
    ['another release', false, change('artifact-image', ''), 2],
    ['--replace-service', false, { ...change('mem'), ...installed('theirs'), replacesOther: true }, 2],
  ])('gets its former values back after %s: %s', ([, reverts, given, code]) => {
    expect(revertsAfter(accepted(planFor(given)), { code, report: '' })).toBe(reverts);
  });

  test.for<[string, boolean, Case]>([
    ['a new image', true, change('artifact-image')],
    ['a new secret', true, change('api-roles-file')],
    ['a change while it was silent', true, { ...change('mem'), sighting: SILENT }],
    ['an earlier failure', false, { ...change('mem'), sighting: FAILED }],
    ['no change of a value', false, { outdated: [{ kind: 'file', name: 'roles' }] }],
  ])('that is never launched gets its former values back after %s: %s', ([, reverts, given]) => {
    const exit = { code: null, report: '', unlaunched: { missingPath: null } };
    expect(revertsAfter(accepted(planFor(given)), exit)).toBe(reverts);
  });

  test.for<[string, boolean, Case]>([
    ['new', true, { installed: null, sighting: { state: 'stopped' } }],
    ['in place of another cluster’s', true, { ...installed('theirs'), replacesOther: true }],
    ['the directory’s own', false, change('mem')],
  ])('that is %s may be withdrawn: %s', ([, withdraws, given]) => {
    const plan = accepted(planFor({ ...given, withdraw: [step('withdraw')] }));
    expect(plan.withdraw.length > 0).toBe(withdraws);
  });
});

test.for<[string, boolean, Case]>([
  ['its installed copy differs', true, { outdated: [{ kind: 'file', name: 'ca.pem' }] }],
  [
    'the scheduler began with another',
    true,
    { sighting: answer({ 'tls-ca-certificate-file': { name: 'ca.pem', atStart: 'a', now: 'b' } }) },
  ],
  ['the option names another file', true, change('tls-ca-certificate-file')],
  ['only another file differs', false, { outdated: [{ kind: 'file', name: 'roles' }] }],
  ['only another option differs', false, change('mem')],
])('a CA counts as new if %s: %s', ([, isNew, given]) => {
  expect(bringsNewCa(observationFor(given), accepted(planFor(given)))).toBe(isNew);
});

test('a changed file is found however its option spells the path', () => {
  expect(hasChangedFile([{ kind: 'file', name: 'proxy.token' }], './proxy.token')).toBe(true);
});

test('a proxy that serves another cluster is replaced only on request', () => {
  const service = { ...SERVICE, ...change('master') };
  const seen = { isRunning: true, servesOther: true };
  expect(planProxy(service, seen, NO_CONSENT)).toMatchObject({ code: 'other-cluster' });
  expect(planProxy(service, seen, { ...NO_CONSENT, replacesOther: true })).toMatchObject({
    mayRevert: false,
  });
});

test.for([
  { 'api-token': 'hush' },
  { 'service-account-file': '{"private_key": "hush"}' },
  { 'artifact-uri': 'https://me:hush@host/a.tgz?signature=hush' },
  { env: { ETCD_MESOS_API_TOKEN: 'hush' } },
  { env: { ANYTHING: 'hush' } },
  { cmd: 'TOKEN=hush etcd-mesos' },
  { archive: { s3_secret_access_key: 'hush' } },
])('a plan shows no secret of %j', (values) => {
  expect(changesBetween({}, settingsOf(values)).map(describeChange)).toEqual([
    expect.not.stringContaining('hush'),
  ]);
});

test('a restart comes with its risk, also if no scheduler answers', () => {
  const sighting = { state: 'silent', why: 'no answer', restartRisk: 'wipe it' } as const;
  expect(planFor({ sighting, ...change('mem') })).toMatchObject({ service: { notes: ['wipe it'] } });
});

test('a restart beside a silent standby comes with its risk', () => {
  const sighting = { ...answer(), restartRisk: 'wipe it' };
  expect(planFor({ sighting, ...change('mem') })).toMatchObject({ service: { notes: ['wipe it'] } });
  expect(planFor({ sighting })).toMatchObject({ service: { notes: [] } });
});

test('after an uninstall, backups that were seen stop a new cluster, and unseen ones get a warning', () => {
  const seen = observationFor({ sighting: UNINSTALLED });
  const waysOn = expect.stringContaining('--bootstrap=restore');
  expect(planScheduler({ ...seen, oldBackups: ['/mnt/archive'] }, NO_CONSENT)).toMatchObject({
    code: 'check-failed',
    hint: waysOn,
  });
  expect(planScheduler(seen, NO_CONSENT)).toMatchObject({ service: { notes: [waysOn] } });
});

test('a mistaken path is refused only if it is new', () => {
  const path = { option: 'archiveCopy', value: 'false' };
  const doubts = [
    { code: 'bad-value', where: 'archive-copy', message: 'it is false', hint: '', path },
  ] as const;
  const planWith = (given: Case): Plan | SetupError => {
    const seen = observationFor(given);
    return planScheduler({ ...seen, wanted: { ...seen.wanted, doubts } }, NO_CONSENT);
  };

  expect(planWith(change('archive-copy'))).toBeInstanceOf(SetupError);
  expect(planWith(change('mem'))).not.toBeInstanceOf(SetupError);
});

describe('the values that a start replaces', () => {
  const fallback = { saved: null, save: step('save'), forget: step('forget') };
  const savedBefore = (name: string) => ({
    fallback: { ...fallback, saved: { ...change(name), revert: [step('saved values')] } },
  });
  const UNLAUNCHED = { code: null, report: '', unlaunched: { missingPath: null } };
  const texts = (steps: Plan['steps']): readonly string[] => steps.map(({ text }) => text);

  test('are saved until the new ones work, unless they must not return', () => {
    const { steps, service } = accepted(planFor({ fallback, ...change('mem') }));
    expect(texts([...steps, ...service.tidy])).toEqual(['prepare', 'save', 'restart', 'forget']);
    expect(texts(accepted(planFor({ fallback, ...change('artifact-image') })).steps)).not.toContain('save');
  });

  test.for([FAILED, SILENT])('return if the repeated start finds the scheduler $state', (sighting) => {
    const plan = accepted(planFor({ ...savedBefore('mem'), sighting }));
    expect(revertsAfter(plan, UNLAUNCHED)).toBe(true);
    expect(texts(plan.service.revert)).toEqual(['saved values', 'forget']);
  });

  test.for<[string, Case]>([
    ['the new ones work', savedBefore('mem')],
    ['another release may have run', { ...savedBefore('artifact-image'), sighting: FAILED }],
    ['a restore follows', { ...savedBefore('mem'), sighting: FAILED, values: { bootstrap: 'restore' } }],
  ])('are forgotten if %s', ([, given]) => {
    const plan = accepted(planFor(given));
    expect([plan.steps[0]?.text, revertsAfter(plan, UNLAUNCHED)]).toEqual(['forget', false]);
  });
});
