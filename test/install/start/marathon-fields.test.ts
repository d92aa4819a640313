import { expect, test } from 'vitest';
import { describeChange } from '../../../src/install/start/changes.ts';
import { changesOf, definitionOf, withFieldsLabel } from '../../../src/install/start/marathon-fields.ts';

const APP = { id: '/etcd', mem: 1024, constraints: [['hostname', 'UNIQUE']] };

/** What is sent, and what Marathon 1.9 then shows in its place. */
const REWRITES: readonly (readonly [sent: object, shown: object])[] = [
  [{ uris: ['http://host/a'] }, { fetch: [{ uri: 'http://host/a', extract: true }] }],
  [{ ports: [0] }, { portDefinitions: [{ port: 10_000, protocol: 'tcp' }] }],
  [
    { ipAddress: { networkName: 'dcos', groups: ['a'] } },
    { networks: [{ name: 'dcos', mode: 'container' }] },
  ],
  [
    { container: { docker: { image: 'a', network: 'BRIDGE', portMappings: [{ containerPort: 80 }] } } },
    {
      container: { docker: { image: 'a' }, portMappings: [{ containerPort: 80 }] },
      networks: [{ mode: 'container/bridge' }],
    },
  ],
  [{ acceptedResourceRoles: ['other', 'slave_public'] }, { acceptedResourceRoles: ['slave_public'] }],
  [{ acceptedResourceRoles: ['other'] }, { acceptedResourceRoles: ['*'] }],
  [{ dependencies: ['zk'] }, { dependencies: ['/zk'] }],
  [{ unknownField: 1 }, {}],
];

function differences(sent: object, shown: object, wanted: object = sent): readonly string[] {
  const { labels } = withFieldsLabel({ ...APP, ...sent });
  const app = withFieldsLabel({ ...APP, ...wanted });
  return changesOf({ ...APP, disk: 0, labels, ...shown }, app).map(describeChange);
}

test.for(REWRITES)(
  '%j is no change once Marathon has rewritten it, but its removal is one',
  ([sent, shown]) => {
    expect(differences(sent, shown)).toEqual([]);
    expect(differences(sent, shown, {})).not.toEqual([]);
  },
);

test('an edit of a field that Marathon does not show is noticed', () => {
  expect(differences({ ipAddress: { groups: ['a'] } }, {}, { ipAddress: { groups: ['b'] } })).toEqual([
    expect.stringContaining('labels.ETCD_MESOS_FIELDS'),
  ]);
});

test.for<[string, object, object]>([
  ['mem: 64 → 1024', {}, { mem: 64 }],
  ['constraints.0.0: (not set) → hostname', {}, { constraints: [] }],
  ['fetch.0.uri: http://b/ → http://a/', { uris: ['http://a/'] }, { fetch: [{ uri: 'http://b/' }] }],
  ['fetch.0.uri: http://b/ → (not set)', {}, { fetch: [{ uri: 'http://b/' }] }],
  ['acceptedResourceRoles.0: b → a', { acceptedResourceRoles: ['a'] }, { acceptedResourceRoles: ['b'] }],
])('a change in Marathon is noticed: %s', ([change, sent, shown]) => {
  expect(differences(sent, shown)).toContain(change);
});

test('an app is put back without what Marathon reports about it', () => {
  const reported = {
    version: 'v',
    versionInfo: {},
    tasks: [],
    tasksRunning: 1,
    deployments: [],
    lastTaskFailure: {},
  };
  const definition = { ...APP, taskKillGracePeriodSeconds: 30 };
  expect(definitionOf({ ...definition, ...reported })).toEqual(definition);
});
