import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { s3ServerProgram } from '../contract/archive-store/s3-server.ts';
import { runInPrivateMachine } from '../kubernetes/pod-trial.ts';
import type { Operator } from '../manual/operator.ts';
import { skipUnless, skipWithout } from '../needs.ts';
import { PLACEHOLDER_ADDRESS } from './kubeadm.ts';
import { bootKubeletHost, MANIFESTS } from './kubelet-host.ts';
import { awaitSuccess, etcdctlAt, PKI, STATUS, startPageBucket, under } from './page.ts';

const ETCDCTL = etcdctlAt('etcdctl');
const LIMIT_BYTES = 2 ** 30;
const FIND_FOLLOWER = "pgrep -f '^[^ ]*node .*etcd-mesos.js backup follow'";
const POD = 'kubectl -n kube-system get pod etcd-mesos-follower-cp1';
/** Below the size at which a test restore is no longer compared with etcd's hash. */
const DATA_MIB = 80;

async function awaitArchived(operator: Operator, key: string): Promise<void> {
  await awaitSuccess(operator, `${ETCDCTL} put /${key} ${key}`);
  await awaitSuccess(operator, `etcd-mesos backup get /${key} --config /etc/etcd-backup | grep ${key}`);
}

/** Waits until the kubelet has reported this to kube-apiserver. */
async function awaitReady(operator: Operator, ready: boolean): Promise<void> {
  const status = '{.status.containerStatuses[0].ready},{.status.containerStatuses[0].restartCount}';
  await awaitSuccess(operator, `${POD} -o 'jsonpath=${status}' | grep -x ${ready},0`);
}

async function runInPod(operator: Operator, command: string): Promise<string> {
  const url = await operator.run(`${POD} -o 'jsonpath={.status.containerStatuses[0].containerID}'`);
  const container = url.replace('containerd://', '');

  return await operator.run(
    `ctr --namespace k8s.io tasks exec --exec-id test ${container} ${command} </dev/null`,
  );
}

test('a kubelet runs the static pod beside kubeadm’s etcd, through its own restart and a whole restore', async (context) => {
  skipWithout(context, 'kubeadm', 'etcdctl', 'flock', 'ldd');
  skipUnless(context, s3ServerProgram() !== null, 'versitygw');
  skipUnless(context, existsSync('/sys/fs/cgroup/memory/memory.oom_control'), 'cgroups v1');
  if (!isInPrivateMachine) return await runInPrivateMachine(context);

  const { s3, places } = await startPageBucket(context);
  places.set('https://10.0.0.1:2380', `https://${PLACEHOLDER_ADDRESS}:2380`);
  places.set('"archive":', '"listen": "0.0.0.0", "archive-verify-schedule": "* * * * *", "archive":');
  const { operator, restartKubelet } = await bootKubeletHost(context, places);

  // The pod starts, and is alive, while etcd, kube-apiserver and the bucket are all down.
  s3.signal('SIGKILL');
  const [configure = expect.unreachable(), , status = expect.unreachable()] = under('Run it as a service');
  await operator.follow(configure, ...under('Run it as a static pod'));
  await awaitSuccess(operator, 'curl -fs --noproxy 127.0.0.1 127.0.0.1:23410/v1/liveness');
  const pid = (await operator.run(FIND_FOLLOWER)).trim();

  const inPod = (file: string): string => `/proc/${pid}/root${file}`;
  expect(await operator.run(`ls ${inPod(PKI)}`)).toBe(
    'ca.crt\nhealthcheck-client.crt\nhealthcheck-client.key\n',
  );
  expect(await operator.run(`! touch ${inPod('/file')}`)).toContain('Read-only file system');
  expect(readFileSync(`/proc/${pid}/status`, 'utf8')).toMatch(
    /CapBnd:\t0+\n.*NoNewPrivs:\t1\nSeccomp:\t2\n/s,
  );

  await operator.run(`mv etcd.yaml ${MANIFESTS}`);
  await awaitSuccess(operator, `${ETCDCTL} endpoint health`);
  await operator.run(
    `for key in $(seq ${DATA_MIB}); do openssl rand -hex 524288 | ${ETCDCTL} put /data/$key; done`,
  );
  await s3.start();
  await operator.follow(status);
  await awaitArchived(operator, 'without-apiserver');
  await awaitSuccess(
    operator,
    `${STATUS} --json | jq -e '.lastVerification | .proofsCompared > 0 and .problems == []'`,
  );

  // Root finds the token on the pod's state volume, and another user of the host has no right.
  await operator.run('etcd-mesos backup now --config /etc/etcd-backup');
  await operator.run('etcd-mesos backup now --scheduler 127.0.0.1:23410');
  const withoutToken = 'curl -s --noproxy 127.0.0.1 -X POST 127.0.0.1:23410/v1/backup';
  expect(await operator.run(withoutToken)).toContain('/var/lib/etcd-mesos-follower/api-23410.token');

  await operator.run(`mv kube-apiserver.yaml ${MANIFESTS}`);
  await awaitReady(operator, true);
  const metrics = `curl -fs --noproxy '*' ${PLACEHOLDER_ADDRESS}:23410/v1/metrics/prometheus`;
  expect(await operator.run(metrics)).toMatch(/^etcd_mesos_archive/m);

  // Only a kubelet that runs can create the mirror pod again.
  await restartKubelet();
  await operator.run(`${POD.replace(' get ', ' delete ')} --wait=false --force`);
  await awaitReady(operator, true);
  await awaitArchived(operator, 'after-restart');

  const certificate = `${PKI}/healthcheck-client.crt`;
  const old = readFileSync(certificate, 'utf8');
  await operator.run('kubeadm certs renew etcd-healthcheck-client --config kubeadm.yaml');
  expect(readFileSync(inPod(certificate), 'utf8')).not.toBe(old);
  await operator.run(
    `for end in crt key; do cmp ${PKI}/healthcheck-client.$end ${inPod(PKI)}/healthcheck-client.$end; done`,
  );

  const { header } = JSON.parse(await operator.run(`${ETCDCTL} put /kept yes -w json`)) as {
    header: { revision: number };
  };
  places.set('REVISION=554', `REVISION=${header.revision}`);
  await awaitArchived(operator, 'discarded');
  await operator.follow(...under('Restore the whole cluster'), ...under('After a restore'));
  await awaitArchived(operator, 'after-restore');
  expect(await operator.run(`${ETCDCTL} get /kept; ${ETCDCTL} get /discarded`)).toBe('/kept\nyes\n');
  expect(await awaitSuccess(operator, STATUS)).toMatch(/archived up to revision 1\d{9}\b/);
  await awaitReady(operator, true);

  const memory = (name: string): string =>
    readFileSync(inPod(`/sys/fs/cgroup/memory/memory.${name}`), 'utf8');
  expect(await operator.run(FIND_FOLLOWER)).toBe(`${pid}\n`);
  expect(Number(memory('limit_in_bytes'))).toBe(LIMIT_BYTES);
  expect(memory('oom_control')).toContain('oom_kill 0\n');
  const peakKib = Number(await operator.run(`awk '/^VmHWM/ { print $2 }' /proc/${pid}/status`));
  expect(peakKib * 1024).toBeLessThan(LIMIT_BYTES / 2);

  // Node.js must collect its garbage before the kernel kills it.
  const heapBytes = Number(await runInPod(operator, "node -p 'v8.getHeapStatistics().heap_size_limit'"));
  expect(heapBytes).toBeLessThan(LIMIT_BYTES * 0.75);
  expect(await runInPod(operator, 'node /opt/etcd-mesos/lib/health-check.js')).toContain('answered 200');
  await runInPod(operator, 'node /opt/etcd-mesos/lib/etcd-mesos.js backup now');

  // The page's restart, with the manifest's lines for a directory.
  await operator.run(`mv ${MANIFESTS}/etcd-mesos-follower.yaml .`);
  await awaitSuccess(operator, `! ${FIND_FOLLOWER}`);
  await operator.run(`mount -t tmpfs mnt /mnt; mkdir /mnt/archive
    sed -i 's|^{|{ "archive-copy": "/mnt/archive",|' /etc/etcd-backup/follower.json
    sed -i 's/# - {/- {/' etcd-mesos-follower.yaml
    mv etcd-mesos-follower.yaml ${MANIFESTS}`);
  await awaitArchived(operator, 'in-both');
  await awaitSuccess(
    operator,
    'etcd-mesos backup get /in-both --archive /mnt/archive --key-file /etc/etcd-backup/archive.key',
  );
});
