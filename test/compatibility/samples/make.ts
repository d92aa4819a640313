import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { TestContext } from 'vitest';
import { createCleanups } from '../../cleanups.ts';
import { findProgram } from '../../needs.ts';
import { installBuild } from '../../start/site.ts';
import { releasedProgram } from '../released-program.ts';
import { writeFollower } from './follower-sample.ts';
import { writeInstalled } from './installed-sample.ts';
import { fileOf, type Kind, kindsOf, type SampleName, WITNESS_FILE, type Witness } from './sample.ts';
import { writeBucket, writeClosed, writeOpen } from './scheduler-samples.ts';
import { Workshop } from './workshop.ts';

/* Builds a release, lets it run, and puts what it has stored into test/data/releases/. */

const USAGE = 'Usage: node test/compatibility/samples/make.ts RELEASE COMMIT [KIND...]';
const ROOT = resolve(import.meta.dirname, '../../..');

const WRITERS: Readonly<Record<Kind, (shop: Workshop) => Promise<Omit<Witness, 'commit'>>>> = {
  open: writeOpen,
  closed: writeClosed,
  bucket: writeBucket,
  follower: writeFollower,
  installed: writeInstalled,
};

async function makeSample(name: SampleName, commit: string): Promise<void> {
  const cleanups = createCleanups();
  const skip = (reason: string): never => {
    throw new Error(reason);
  };
  const context = { ...cleanups, task: { meta: {} }, skip } as unknown as TestContext;
  const shop = new Workshop(context, name.release, `/tmp/etcd-mesos-sample-${name.release}-${name.kind}`);

  rmSync(shop.home, { recursive: true, force: true });
  mkdirSync(shop.path('bin'), { recursive: true });
  copyFileSync(process.execPath, shop.path('bin/node'));
  for (const tool of ['etcd', 'etcdctl', 'etcdutl'])
    copyFileSync(findProgram(tool) ?? skip(`${tool} is not in PATH`), shop.path(`bin/${tool}`));
  installBuild(shop.home, await releasedProgram(context, { name: name.release, commit }));

  try {
    shop.write(`sample/${WITNESS_FILE}`, JSON.stringify({ commit, ...(await WRITERS[name.kind](shop)) }));
  } catch (error) {
    await cleanups.run(true);
    throw new Error(`the files of the failed run are in ${shop.home}`, { cause: error });
  }
  await cleanups.run(false);

  pack(shop.path('sample'), fileOf(name));
  rmSync(shop.home, { recursive: true });
}

function pack(directory: string, file: string): void {
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isFile() && readFileSync(path).includes(ROOT)) throw new Error(`${path} names this checkout`);
  }

  mkdirSync(dirname(file), { recursive: true });
  const anonymous = ['--sort=name', '--owner=0', '--group=0', '--numeric-owner'];
  execFileSync('tar', ['-c', '-I', 'gzip -9n', ...anonymous, '-f', file, '-C', directory, '.']);
}

const [release, commit, ...wanted] = process.argv.slice(2);
if (release === undefined || commit === undefined) throw new Error(USAGE);

for (const kind of kindsOf(release).filter((one) => wanted.length === 0 || wanted.includes(one))) {
  await makeSample({ release, kind }, commit);
  console.log(fileOf({ release, kind }));
}
