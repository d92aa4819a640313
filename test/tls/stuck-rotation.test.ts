import { expect, test } from 'vitest';
import { releasedProgram, WITH_START } from '../compatibility/released-program.ts';
import { skipWithout } from '../needs.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import { awaitStatus } from './await-status.ts';
import { CA, EXPLICIT_CURVE, ecOf, makePki, type PkiFiles, withChain } from './company-pki.ts';
import { expectAccepted } from './etcdctl.ts';

const badRoot = (directory: string): PkiFiles => makePki(directory, 'root', { key: EXPLICIT_CURVE });

function badChain(directory: string): PkiFiles {
  const root = makePki(directory, 'root');
  const by = makePki(directory, 'issuing', { by: root, key: ecOf('brainpoolP384r1'), extensions: CA });
  return withChain(makePki(directory, 'ours', { by }), by, root);
}

test.for([
  { what: 'root', make: badRoot },
  { what: 'chain', make: badChain },
])(
  'a rotation that release 0.6 began with an unreadable $what is taken back as status advises',
  async ({ what, make }, context) => {
    skipWithout(context, 'etcdctl', 'openssl');
    const released = await releasedProgram(context, WITH_START);
    const trial = await startRecoveryTrial(context, { agents: 1 });
    const args = ['--cluster-size=1', ...make(trial.directory).args];
    trial.startBuilt(released, '--cluster-size=1');
    const before = await trial.inStage('closed');
    const former = before.record.tls?.signer?.id;
    const alice = await trial.issue('alice');
    await trial.scheduler().stop();
    trial.startBuilt(released, ...args);
    await awaitStatus(trial, 'is not in use');
    await trial.command('tls', 'rotate-ca', '--interrupt');
    if (what === 'root') await awaitStatus(trial, 'x509');
    else {
      await until('the bad chain to reach the member', PHASE_MS_MAX, async () => {
        const { members } = JSON.parse(await trial.command('tls', 'status', '--json'));
        return members[0].certificate.authority !== former;
      });
    }

    await trial.scheduler().stop();
    trial.start(...args);
    await awaitStatus(trial, 'rotate-ca --abandon');
    await trial.command('tls', 'rotate-ca', '--abandon');
    const after = await trial.settled('the former CA alone', ({ tls }) => tls?.change === null);
    expect(after.record).toMatchObject({ epoch: { number: 1 }, tls: { authorities: [{ id: former }] } });
    await expectAccepted(alice, after.record.seats);

    await trial.scheduler().stop();
    trial.start(...args);
    await awaitStatus(trial, 'so the cluster keeps what it has');
    expect((await trial.cli('tls', 'rotate-ca', '--force')).stderr).toContain('cannot be used');
  },
);
