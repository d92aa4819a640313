import { expect, test } from 'vitest';
import { blocksUnder, type CommandBlock } from '../manual/command-blocks.ts';
import type { Operator } from '../manual/operator.ts';
import { until } from '../wait.ts';
import { bootControlPlaneHost } from './control-plane-host.ts';
import { WAIT_MS_MAX } from './server.ts';

const PKI = '/etc/kubernetes/pki/etcd';
const ETCDCTL = `etcdctl --endpoints https://127.0.0.1:2379 --cacert ${PKI}/ca.crt --cert ${PKI}/peer.crt --key ${PKI}/peer.key`;
const STATUS = 'etcd-mesos backup status --config /etc/etcd-backup';
const COLUMNS =
  '-o custom-columns=:kind,:metadata.name,:metadata.uid,:metadata.deletionTimestamp,:data.password';
const SHOP = `kubectl -n shop get namespace/shop secret/api deployment/web service/web ${COLUMNS}`;
const SECRET = `kubectl get secret db ${COLUMNS}`;

function under(heading: string): readonly CommandBlock[] {
  return blocksUnder('docs/any-etcd.md', heading);
}

async function awaitSuccess(operator: Operator, commands: string): Promise<string> {
  return await until(commands, WAIT_MS_MAX, () => operator.run(commands));
}

test('the README has the page’s first command', () => {
  expect(blocksUnder('README.md', 'For any etcd')).toEqual(
    under('Try it').filter(({ mark }) => mark === 'start'),
  );
});

test('the page leads from the install to an undo and a whole restore, under a real Kubernetes', async (context) => {
  const { operator, startControlPlane } = await bootControlPlaneHost(context);
  const [install = expect.unreachable(), ...tryOut] = under('Try it');
  await operator.follow(install);
  await operator.run('rm -r dist examples node_modules src');

  // The Secret is deleted before any follower runs.
  await startControlPlane();
  await awaitSuccess(operator, 'kubectl get serviceaccount default');
  await operator.run('kubectl create secret generic db --from-literal password=yesterday');
  const secret = await operator.run(SECRET);
  await operator.run(`${ETCDCTL} snapshot save yesterday.db; kubectl delete secret db`);

  await operator.follow(...tryOut);
  await operator.kill('etcd-mesos backup follow');
  await operator.follow(...under('Run it as a service'));
  expect(await operator.run('systemd-analyze verify etcd-mesos-follower.service')).not.toContain('follower');

  await operator.run(`kubectl create namespace shop
    kubectl -n shop create secret generic api --from-literal password=today
    kubectl -n shop create deployment web --image web
    kubectl -n shop expose deployment web --port 80`);
  const shop = await operator.run(SHOP);
  await operator.run('kubectl delete namespace shop; kubectl create configmap later');
  await awaitSuccess(
    operator,
    'etcd-mesos backup get --prefix /registry/configmaps/default/ --config /etc/etcd-backup | grep /later',
  );

  const [summary = expect.unreachable(), ...undos] = under('Undo a deletion');
  await operator.follow(summary);
  const proposed = await operator.run(summary.commands);
  const [period, revision] = /shop --to (\d+) --until \d+/.exec(proposed) ?? expect.unreachable(proposed);
  operator.places.set('shop --to 554 --until 570', period).set('REVISION=554', `REVISION=${revision}`);
  await operator.follow(...undos);
  expect(await operator.run(SHOP)).toBe(shop);
  expect(await operator.run(SECRET)).toBe(secret);
  await operator.run('kubectl get configmap later');

  await operator.run('kubectl -n shop delete secret api');
  await operator.follow(...under('Restore the whole cluster'));
  expect(await awaitSuccess(operator, SHOP)).toBe(shop);
  expect(await operator.run('kubectl get configmap/later secret/db --ignore-not-found')).toBe('');

  // Only a controller creates this account.
  await operator.run('kubectl create namespace restored');
  const version = await awaitSuccess(
    operator,
    'kubectl -n restored get serviceaccount default -o jsonpath={.metadata.resourceVersion}',
  );
  expect(Number(version)).toBeGreaterThan(1_000_000_000);

  await operator.follow(...under('After a restore'));
  expect(await awaitSuccess(operator, STATUS)).toMatch(/archived up to revision 1\d{9}\b/);
  expect(await operator.run('systemctl show --property NRestarts etcd-mesos-follower')).toBe('NRestarts=0\n');
});
