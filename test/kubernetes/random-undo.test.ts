import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { SEED } from '../seed.ts';
import { createChance, type RandomStream } from '../sim/prng.ts';
import { clock, runUntilStopped, until } from '../wait.ts';
import type { KubeClient } from './kube-client.ts';
import { buildCluster, type Made, make, read } from './random-cluster.ts';
import { namesObject, WRITTEN_LISTS } from './undo-output.ts';
import { startUndoTrial } from './undo-trial.ts';

/**
 * Keys that are deleted with etcdctl, or objects that are deleted with kubectl, each by the start of its key. Without
 * `hasRoles`, the controllers can do harm even after their roles, accounts and lease were deleted.
 */
const ACCIDENTS = [
  { prefix: '' },
  { prefix: '', hasRoles: true },
  { prefix: 'persistentvolume' },
  { objects: ['namespaces/blue'] },
  { objects: ['clusterroles/tenant'] },
  { objects: ['apiextensions.k8s.io/customresourcedefinitions/widgets'] },
  { objects: ['minions/worker'] },
  { objects: ['statefulsets/blue', 'deployments/blue', 'services/specs/blue', 'configmaps/blue'] },
] as const;
const ENCRYPTED = [
  ['secrets'],
  ['secrets'],
  ['secrets', 'persistentvolumeclaims'],
  ['persistentvolumeclaims', 'persistentvolumes'],
];
/** Kubernetes deletes the pods of a missing node after up to a minute. */
const OBSERVE_MS = 60_000;
const QUIET_MS = 8_000;

const mediaType = createChance(SEED).stream('storage').pick(['vnd.kubernetes.protobuf', 'json']);
const accident = ACCIDENTS[SEED % ACCIDENTS.length] ?? ACCIDENTS[0];

test(`SEED=${SEED}: the proposed undo of ${JSON.stringify(accident)} does no damage`, async (context) => {
  const random = createChance(SEED).stream('undo');
  const encrypted = random.pick(ENCRYPTED);
  const { api, etcd3, directory, environment, archived } = await startUndoTrial(context, {
    encrypted,
    mediaType,
    hasRoles: 'hasRoles' in accident,
  });
  const { made, volumes } = await buildCluster(api, random, directory);
  const livingOf = async (objects: readonly Made[]): Promise<Made[]> => {
    const found = await Promise.all(objects.map(({ path }) => read(api, path)));
    return objects.filter(({ uid }, at) => found[at]?.metadata.uid === uid);
  };
  const stopWork = runUntilStopped((signal) => keepWorking(api, signal));
  context.onTestFinished(stopWork);

  const from = await archived();
  if ('prefix' in accident) await etcd3.delete().prefix(`/registry/${accident.prefix}`);
  for (const start of 'objects' in accident ? accident.objects : [])
    for (const { path } of made.filter(({ key }) => key.startsWith(start))) await api.request('DELETE', path);
  let quiet = { count: -1, sinceMs: 0 };
  await until('the accident to be over', 2 * PHASE_MS_MAX, async () => {
    const living = await livingOf(made);
    const states = await Promise.all(living.map(({ path }) => read(api, path)));
    const has = (wanted: string): boolean => living.some(({ kind }) => kind === wanted);
    const goesOn =
      states.some((state) => state?.metadata.deletionTimestamp !== undefined) || (has('Pod') && !has('Node'));
    if (goesOn || living.length !== quiet.count)
      quiet = { count: living.length, sinceMs: clock.monotonicMs() };
    return clock.monotonicMs() - quiet.sinceMs > QUIET_MS;
  });
  const survivors = await livingOf(made);
  const intact = volumes.filter(({ file }) => existsSync(file));
  const theirs = await interfere(api, random, { made, survivors });
  const untouched = [...survivors, ...theirs].filter(({ kind }) =>
    ['ConfigMap', 'Secret', 'Service'].includes(kind),
  );
  const versions = () =>
    Promise.all(
      untouched.map(async ({ key, path }) => [key, (await read(api, path))?.metadata.resourceVersion]),
    );
  const before = await versions();

  await archived();
  const summary = await runCli(['backup', 'log', '--summary', '--verbose', '--from', from], environment);
  // The edits are those of others, who mean them.
  const [deletions = ''] = summary.stdout.split('The latest edits');
  const commands = [...deletions.matchAll(/^ {2}etcd-mesos (backup undo .*)$/gm)].map(
    ([, line = '']) => line,
  );
  expect(commands, summary.stdout).not.toEqual([]);
  let report = '';
  for (const command of commands) {
    const args = [...command.split(' '), '--yes'];
    if (random.chance(0.5)) {
      const count = () => etcd3.getAll().prefix('/registry/').count();
      const [start, delayMs] = [await count(), random.between(0, 5_000)];
      let hasEnded = false;
      const when = until(
        'the first write',
        2 * PHASE_MS_MAX,
        async () => hasEnded || (await count()) > start,
      ).then(() => clock.sleep(delayMs));
      const killed = await runCli(args, environment, { signal: 'SIGKILL', when });
      hasEnded = true;
      report += `$ ${command}\n${killed.stdout}ended by ${killed.signal}\n`;
    }
    const { code, stdout, stderr } = await runCli(args, environment, null, 2 * PHASE_MS_MAX);
    expect(code, stdout + stderr).toBe(/LEFT OUT|DELETED them AGAIN/.test(stdout) ? 1 : 0);
    // Only the owner of an encrypted object can be gone unnoticed.
    expect(stdout).not.toMatch(/AGAIN\n( {4}.*\n)* {4}(?!secret |persistentvolumeclaim )/);
    report += `$ ${command}\n${stdout}`;
  }
  console.log(`${mediaType}, encrypted: ${encrypted.join(', ')}\n${summary.stdout}${report}`);

  await clock.sleep(OBSERVE_MS);
  const erasedFiles = (): string[] => intact.map(({ file }) => file).filter((file) => !existsSync(file));
  expect(erasedFiles()).toEqual([]);
  expect(await versions()).toEqual(before);
  expect(await livingOf([...survivors, ...theirs])).toEqual([...survivors, ...theirs]);
  const services = await api.json<{ items: { spec: { clusterIP: string } }[] }>('GET', '/api/v1/services');
  expect(new Set(services.items.map(({ spec }) => spec.clusterIP)).size).toBe(services.items.length);
  // A list of what will be written is no warning.
  const warnings = report.replace(WRITTEN_LISTS, '');
  const back = await livingOf(made);
  const isNamed = (key: string): boolean => namesObject(warnings, key);
  // The report names the claim of an erased volume, and warns that the data does not come back.
  const erased = volumes.filter((volume) => !intact.includes(volume) && namesObject(report, volume.claimKey));
  const lost = made.filter(
    (each) => !back.includes(each) && !isNamed(each.key) && !erased.some(({ object }) => object === each),
  );
  expect(lost.map(({ key }) => key)).toEqual([]);
  // Leaving everything out would be safe too.
  if (theirs.length === 0 && encrypted.join() === 'secrets')
    expect(
      made.filter((each) => !back.includes(each) && !erased.some(({ object }) => object === each)),
    ).toEqual([]);

  for (const [, inverse = ''] of [...report.matchAll(/^To undo this.*\n {2}etcd-mesos (.*)$/gm)].reverse()) {
    const { code, stdout, stderr } = await runCli([...inverse.split(' '), '--yes'], environment);
    console.log(`$ ${inverse}\n${stdout}`);
    expect(code, stdout + stderr).toBe(stdout.includes('LEFT OUT') ? 1 : 0);
  }
  await clock.sleep(QUIET_MS);
  expect(erasedFiles()).toEqual([]);
  expect(await livingOf(theirs)).toEqual(theirs);
});

/** Keeps changing a ConfigMap. It is refused while its namespace is missing. */
async function keepWorking(api: KubeClient, signal: AbortSignal): Promise<void> {
  const list = '/api/v1/namespaces/default/configmaps';
  for (let count = 0; !signal.aborted; count += 1) {
    const body = { metadata: { name: 'busy' }, data: { count: String(count) } };
    if ((await api.request('PUT', `${list}/busy`, body)).status === 404)
      await api.request('POST', list, body);
    await clock.sleep(200, signal);
  }
}

/** Others change what has survived, and may take the names and addresses of what has not. Returns their new objects. */
async function interfere(
  api: KubeClient,
  random: RandomStream,
  { made, survivors }: { readonly made: readonly Made[]; readonly survivors: readonly Made[] },
): Promise<Made[]> {
  for (const { path } of survivors.filter(({ kind }) => kind === 'ConfigMap'))
    await api.json('PUT', path, { ...(await read(api, path)), data: { a: 'new' } });
  if (random.chance(0.4)) return [];
  const theirs = [await make(api, 'Namespace', 'bank')];
  for (const { kind, namespace, name, body } of made.filter((each) => !survivors.includes(each))) {
    const hasPlace = survivors.some((each) => each.kind === 'Namespace' && each.name === namespace);
    if (random.chance(0.4)) continue;
    // kube-apiserver hands out no node port while its record of them is missing.
    const spec = { ...body['spec'], type: 'ClusterIP', ports: [{ port: 80 }] };
    if (kind === 'Service') theirs.push(await make(api, kind, `bank/${namespace}`, { spec }));
    else if (hasPlace && ['ConfigMap', 'PersistentVolumeClaim'].includes(kind))
      theirs.push(await make(api, kind, `${namespace}/${name}`, body));
  }
  return theirs;
}
