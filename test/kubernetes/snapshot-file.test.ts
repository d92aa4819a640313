import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { quote } from '../../src/base/shell-quote.ts';
import { takeSnapshot } from '../archive/lone-etcd.ts';
import { PROGRAM } from '../built-program.ts';
import { blocksUnder } from '../manual/command-blocks.ts';
import { startUndoTrial } from './undo-trial.ts';

const [UNDO = '', DECODE = ''] = blocksUnder('docs/undo.md', 'From a snapshot file').map(
  ({ commands }) => commands,
);
const SHOW = 'kubectl get secret db --namespace shop --output jsonpath="{.metadata.uid} {.data.password}"';

interface Accident {
  /** What {@link SHOW} printed before the Secret was deleted. */
  readonly before: string;
  readonly shell: (commands: string) => Promise<string>;
}

async function deleteAfterSnapshot(context: TestContext): Promise<Accident> {
  const trial = await startUndoTrial(context, {
    encrypted: [],
    mediaType: 'vnd.kubernetes.protobuf',
    hasRoles: false,
  });
  await trial.shell('kubectl create namespace shop');
  await trial.shell('kubectl create secret generic db --namespace shop --from-literal password=hunter2');
  const before = await trial.shell(SHOW);

  writeFileSync(join(trial.directory, 'yesterday.db'), await takeSnapshot(trial.etcd3));
  await trial.shell('kubectl delete secret db --namespace shop');

  // This cluster has no configuration directory, so the environment names its scheduler.
  const variables = Object.entries(trial.environment).map(([name, value]) => `${name}=${quote(value)}`);
  const program = [...variables, quote(process.execPath), quote(PROGRAM)].join(' ');
  const shell = (commands: string): Promise<string> => {
    const lines = commands
      .replaceAll('--config ~/etcd', '--yes')
      .replace('-o yaml', `-o yaml --encryption-provider-config ${trial.secrets}/encryption.key`)
      .replace(/^etcd-mesos/gm, program);
    return trial.shell(`cd ${quote(trial.directory)}\n${lines}`);
  };
  return { before, shell };
}

test('the manual’s commands bring a Secret back from a snapshot file, through the scheduler', async (context) => {
  const { before, shell } = await deleteAfterSnapshot(context);

  expect(await shell(UNDO)).toMatch(/^\/registry\/secrets\/shop\/db$.*1 key: put back/ms);
  expect(await shell(SHOW)).toBe(before);
});

test('the manual’s command prints a deleted Secret as YAML', async (context) => {
  const { before, shell } = await deleteAfterSnapshot(context);
  const [uid, password] = before.split(' ');

  const lines = (await shell(DECODE)).split('\n');
  expect(lines).toEqual(expect.arrayContaining(['kind: Secret', `  uid: ${uid}`, `  password: ${password}`]));
});
