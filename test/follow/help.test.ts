import { expect, test } from 'vitest';
import type { Operator } from '../manual/operator.ts';
import { projectRoot } from '../tidy/project-files.ts';
import { bootControlPlaneHost } from './control-plane-host.ts';
import { awaitSuccess } from './page.ts';

/** Installs the program without its manual. */
const INSTALL = `mkdir /opt/etcd-mesos
cp -r '${projectRoot}/dist' '${projectRoot}/examples' /opt/etcd-mesos
ln -s /opt/etcd-mesos/dist/etcd-mesos /usr/local/bin`;
const WEB = 'kubectl -n shop get deployment web -o jsonpath={.metadata.uid}';

/** Returns the indented blocks of a command's example. */
async function readExample(operator: Operator, command: string): Promise<readonly string[]> {
  const help = await operator.run(`etcd-mesos ${command} --help`);
  const example = help.slice(help.indexOf('\nExample'), help.indexOf('\nIn the manual:'));
  return example.match(/(?:^ {2}.*\n)+/gm) ?? [];
}

test('the examples in --help lead from a first backup in S3 to an undo and a whole restore', async (context) => {
  const { operator, s3Port, startControlPlane } = await bootControlPlaneHost(context);
  // Unlike the page, the help has the options for a server other than Amazon's.
  operator.places.delete('"archive-s3-credentials-file"');
  operator.places.set('https://s3.example.com:9000', `http://127.0.0.1:${s3Port}`);
  await operator.run(INSTALL);
  await startControlPlane();
  await awaitSuccess(operator, 'kubectl get serviceaccount default');

  const [makeKey = '', credentials, options, trial = '', service = '', status = ''] = await readExample(
    operator,
    'backup follow',
  );
  await operator.run(makeKey);
  await operator.run(`cat >/etc/etcd-backup/s3.credentials <<END\n${credentials}END`);
  await operator.run(`cat >/etc/etcd-backup/follower.json <<END\n${options}END`);

  await operator.run(`${trial.trim()} &
    until ${status.trim()}; do kill -0 $!; sleep 1; done
    kill -INT $!; wait $!`);
  await operator.run(service);
  await awaitSuccess(operator, status);

  await operator.run('kubectl create namespace shop; kubectl -n shop create deployment web --image web');
  const web = await operator.run(WEB);
  await operator.run('kubectl -n shop delete deployment web');

  const [findDeletion = ''] = await readExample(operator, 'backup log');
  const summary = await awaitSuccess(operator, `${findDeletion.trim()} | grep -A2 ': deployment shop/web'`);
  const [proposed] = /etcd-mesos backup undo .*/.exec(summary) ?? expect.unreachable(summary);
  await operator.run(proposed);
  expect(await operator.run(WEB)).toBe(web);

  const [target] = /--to \d+/.exec(proposed) ?? expect.unreachable(proposed);
  operator.places.set('--to 554', target);
  await operator.run(`kubectl -n shop create configmap flags --from-literal=colour=green
    kubectl -n shop delete configmap flags`);
  const [undo = ''] = await readExample(operator, 'backup undo');
  await operator.run(undo);
  expect(await operator.run('kubectl -n shop get configmap flags -o yaml')).toContain('colour: green');

  await operator.run(`kubectl -n shop delete deployment web
    mkdir /etc/kubernetes/stopped
    mv /etc/kubernetes/manifests/*.yaml /etc/kubernetes/stopped
    while pidof etcd kube-apiserver; do sleep 1; done`);
  const [restore = ''] = await readExample(operator, 'restore');
  await operator.run(restore);
  await operator.run('mv /etc/kubernetes/stopped/*.yaml /etc/kubernetes/manifests');
  expect(await awaitSuccess(operator, WEB)).toBe(web);
});
