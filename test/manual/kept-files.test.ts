import { randomBytes } from 'node:crypto';
import { globSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { CATALOGUE_PREFIX, TLS_KEY } from '../../src/backup/format/object-keys.ts';
import { createOrderKey } from '../../src/protocol/signature.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startSecondSite } from '../recovery/second-site.ts';
import { until } from '../wait.ts';
import { stepsByHand } from './command-blocks.ts';
import { AS_ALICE, ETCDCTL, expectServed, loseSite, startCluster, withOptions } from './readme-cluster.ts';

/* Restores a lost site by hand with each kept file missing, and with each one wrong. Both places are encrypted. */

const secret = (): string => randomBytes(32).toString('hex');

function filesIn(pattern: string): readonly (readonly [string, string])[] {
  return globSync(pattern)
    .filter((file) => statSync(file).isFile())
    .toSorted()
    .map((file) => [file, readFileSync(file, 'base64')]);
}

/** @param content `null` leaves the file out */
async function withFile(file: string, content: string | null, work: () => Promise<void>): Promise<void> {
  renameSync(file, `${file}.right`);
  if (content !== null) writeFileSync(file, content, { mode: 0o600 });
  await work();
  renameSync(`${file}.right`, file);
}

async function afterLostSite(context: TestContext) {
  const site = await startSecondSite(context);
  const options = site.args.slice(1).join(' ');
  const [operator, mesos] = await startCluster(context, 3, options);
  const places = [join(operator.directory, 'archive'), join(site.server.directory, 'bucket/copy')] as const;
  await until('the CA in both places', PHASE_MS_MAX, () =>
    places.map((place) => statSync(join(place, TLS_KEY))),
  );
  await loseSite(operator, mesos);
  const [list, start, status, recover, proxy, health] = stepsByHand('The site is lost');
  if (!list || !start || !status || !recover || !proxy || !health) expect.unreachable();
  return {
    operator,
    places,
    steps: {
      list,
      start: withOptions(start, options),
      status,
      recover,
      proxy,
      health,
    },
    own: (name: string) => join(operator.directory, name),
    kept: (name: string) => join(site.directory, name),
  };
}

test('a try with a missing or wrong file names it and changes nothing, and the right try keeps the CA', async (context) => {
  const { operator, places, steps, own, kept } = await afterLostSite(context);
  const contents = () => places.flatMap((place) => filesIn(`${place}/**`));
  const before = contents();
  const expectNamed = async ({ commands }: { readonly commands: string }, name: string): Promise<void> => {
    const printed = await operator.run(`timeout 60 ${commands.trimEnd()} && exit 1; [ $? != 124 ]`);
    // The log's first lines list all options.
    expect.soft(printed.replaceAll(/^\{.*\n/gm, ''), commands).toContain(name);
  };
  for (const [file, wrong] of [
    [own('order-key.pem'), createOrderKey().pem],
    [own('archive.key'), secret()],
    [kept('copy.key'), secret()],
    [kept('credentials'), 'aws_access_key_id = other\naws_secret_access_key = other\n'],
  ] as const) {
    for (const content of [null, wrong, 'something else']) {
      await withFile(file, content, async () => {
        if (file.endsWith('archive.key')) await expectNamed(steps.list, 'archive.key');
        await expectNamed(steps.start, basename(file));
      });
      expect(contents()).toEqual(before);
    }
  }
  await withFile(own('roles'), null, () => expectNamed(steps.start, 'roles'));
  expect(contents()).toEqual(before);

  // The roles of another cluster start a scheduler, which then refuses the token.
  await withFile(own('roles'), `${secret()} admin destroy\nsomething else\n`, async () => {
    await operator.follow(
      steps.list,
      { ...steps.start, output: '…roles: line 2 is ignored…' },
      { ...steps.status, output: '…--api-roles-file…' },
    );
    await operator.kill('etcd-mesos scheduler');
  });
  await operator.follow({ ...steps.start, output: '…' }, steps.status);
  for (const content of [null, secret()])
    await withFile(own('admin.token'), content, () => expectNamed(steps.recover, 'admin.token'));

  // A scheduler with the right keys updates the catalogue, which replaces its older files.
  const lasting = before.map(([file]) => file).filter((file) => !file.includes(`/${CATALOGUE_PREFIX}`));
  expect(contents().map(([file]) => file)).toEqual(expect.arrayContaining(lasting));

  await operator.follow(steps.recover);
  await withFile(own('proxy.token'), null, () => expectNamed(steps.proxy, 'proxy.token'));
  await withFile(own('proxy.token'), secret(), async () => {
    await operator.follow({ ...steps.proxy, output: '…--proxy-token-file…' });
    await operator.kill('etcd-mesos proxy');
  });
  await operator.follow(steps.proxy, steps.health);
  for (const client of [ETCDCTL, AS_ALICE]) await expectServed(operator, client);
});

test('with only the copy and no order key, --restore-with-new-ca brings the data and keeps the old key', async (context) => {
  const { operator, places, steps, own } = await afterLostSite(context);
  for (const lost of [own('order-key.pem'), places[0]]) rmSync(lost, { recursive: true });
  const { size } = statSync(join(places[1], TLS_KEY));
  const start = { ...withOptions(steps.start, '--restore-with-new-ca'), output: '…in s3://bucket/copy…' };
  await operator.follow(start, steps.proxy, steps.health);
  await expectServed(operator, ETCDCTL);
  const aside = await until('the old key', PHASE_MS_MAX, () => globSync(join(places[1], `${TLS_KEY}-*`))[0]);
  expect(statSync(aside).size).toBe(size);
});
