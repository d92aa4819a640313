import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { skipWithout } from '../needs.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startLoad } from '../proxy/cluster/load.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import { awaitStatus } from './await-status.ts';
import { CLIENT, makePki, openssl, textOf } from './company-pki.ts';
import { expectAccepted, expectRefused } from './etcdctl.ts';
import { canWrite } from './requests.ts';

beforeEach((context) => skipWithout(context, 'etcdctl', 'openssl'));

const awaitRotation = (trial: RecoveryTrial, before: string | undefined) =>
  trial.settled(
    'the new CA alone',
    ({ tls }) => tls?.change === null && tls.authorities.length === 1 && tls.signer?.id !== before,
  );

test('a cluster changes to an RSA intermediate under writes, and no sibling of that gets in', async (context) => {
  const trial = await startRecoveryTrial(context);
  const { directory } = trial;
  const root = makePki(directory, 'root');
  const [ours, sibling] = [
    makePki(directory, 'ours', { by: root }),
    makePki(directory, 'sibling', { by: root }),
  ];
  trial.start('--archive', trial.archive);
  const proxy = await trial.startProxy();
  await trial.inStage('closed');
  await until('a write through the proxy', PHASE_MS_MAX, () => canWrite(proxy.port, {}));
  const load = startLoad(context, proxy.url, 2, 20);
  const made = trial.record().tls?.signer?.id;

  await trial.scheduler().stop();
  trial.start('--archive', trial.archive, ...ours.args);
  await awaitStatus(trial, 'is not in use; to change to it, run');
  await trial.command('tls', 'rotate-ca');
  await awaitRotation(trial, made);
  await load.awaitWrites();
  await load.stop();
  expect(load.failures).toEqual([]);
  await trial.awaitArchived(load.revisions[0]?.at(-1) ?? expect.fail('no write'));

  const { seats } = trial.record();
  const alice = await trial.issue('alice');
  const { ca, cert } = alice.paths;
  for (const trusted of [ca, root.certificate]) {
    const trust = `-x509_strict -no-CApath -CAfile ${trusted}`;
    expect(openssl(directory, `verify ${trust} -untrusted ${cert} ${cert}`)).toContain('OK');
    const [{ host, ports }] = seats as [Seat];
    const connect = `s_client ${trust} -verify_return_error -cert ${cert} -key ${alice.paths.key} -connect ${host}:${ports.client}`;
    expect(openssl(directory, connect)).toContain('Verification: OK');
    await expectAccepted({ flags: [...alice.flags, '--cacert', trusted] }, seats);
  }
  const stranger = makePki(directory, 'stranger', { by: sibling, extensions: CLIENT });
  writeFileSync(stranger.certificate, textOf(stranger.certificate, sibling.certificate, root.certificate));
  await expectRefused(
    { flags: ['--cacert', ca, '--cert', stranger.certificate, '--key', stranger.key] },
    alice,
    seats,
  );
  expect((await trial.cli('tls', 'rotate-ca')).stderr).toContain('has the key of the present one');
  await trial.command('tls', 'revoke', 'alice');
  await expectRefused(alice, await trial.issue('bob'), seats);
});

test('a new cluster keeps its CA when that nears its end, without the option, and after a lost site', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1 });
  const { directory } = trial;
  const ours = makePki(directory, 'ours', { untilMs: Date.now() + 100 * 86_400_000 });
  const args = [
    '--cluster-size=1',
    `--archive=${trial.archive}`,
    `--order-key-file=${join(directory, 'order-key.pem')}`,
  ];
  trial.start(...args, ...ours.args);
  const proxy = await trial.startProxy();
  await trial.inStage('closed');
  await until('a write through the proxy', PHASE_MS_MAX, () => canWrite(proxy.port, {}));
  await trial.awaitArchived(2n);
  await awaitStatus(trial, 'your own CA ends in 99 days');
  await until('the key to be archived', PHASE_MS_MAX, () => readFileSync(join(trial.archive, 'tls/keys')));

  const [seat] = trial.record().seats as [Seat];
  await trial.scheduler().kill();
  await trial.hosts.powerOff(seat);
  await trial.hosts.replace(seat);
  trial.deleteState();
  trial.start(...args, '--bootstrap=restore', '--take-over-epoch=1');
  expect((await trial.awaitOutlook('asking')).message).toContain('only the archive knows the CA');
  expect((await trial.cli('tls', 'rotate-ca')).stderr).toContain('add --generate');
  await trial.command('recover', '--yes');
  await trial.recovered(2);
  await until('a write through the proxy', PHASE_MS_MAX, () => canWrite(proxy.port, {}));
  expect(textOf(ours.certificate)).toContain(await trial.command('tls', 'ca'));

  const given = trial.record().tls?.signer?.id;
  await trial.command('tls', 'rotate-ca', '--generate', '--interrupt');
  await awaitRotation(trial, given);
  await until('a write through the proxy', PHASE_MS_MAX, () => canWrite(proxy.port, {}));
});

test('a CA that has ended is replaced as status advises, and no member is', async (context) => {
  const trial = await startRecoveryTrial(context);
  const root = makePki(trial.directory, 'root');
  trial.start(
    '--archive',
    trial.archive,
    ...makePki(trial.directory, 'brief', { by: root, untilMs: Date.now() + 60_000 }).args,
  );
  const proxy = await trial.startProxy();
  const before = await trial.inStage('closed');
  await awaitStatus(trial, 'and so has the CA');
  // Connections that are open outlast the CA.
  await trial.hosts.powerOff(...before.record.seats);
  await trial.hosts.powerOn(...before.record.seats);

  await trial.scheduler().stop();
  trial.start('--archive', trial.archive, ...makePki(trial.directory, 'next', { by: root }).args);
  await awaitStatus(trial, 'tls rotate-ca --force');
  await trial.command('tls', 'rotate-ca', '--force');
  const after = await awaitRotation(trial, before.record.tls?.signer?.id);
  expect([after.voters, after.record.epoch.number]).toEqual([before.voters, 1]);
  await until('a write through the proxy', PHASE_MS_MAX, () => canWrite(proxy.port, {}));
});
