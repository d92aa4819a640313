import { writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { etcdBinaries } from '../real-etcd/binaries.ts';
import type { Member } from './member.ts';
import { startTrial } from './trial.ts';

const PASSWORD = 'a password';

async function enableAuthentication({ client }: Member): Promise<void> {
  await client.auth.roleAdd({ name: 'root' });
  for (const name of ['root', 'backup', 'kube-etcd-healthcheck-client']) {
    await client.auth.userAdd({ name, password: PASSWORD });
    await client.auth.userGrantRole({ user: name, role: 'root' });
  }
  await client.auth.authEnable();
}

describe.concurrent.for(etcdBinaries())('etcd $version.text', (etcd) => {
  test('a running follower goes on with renewed certificates, and as their user', async (context) => {
    const trial = await startTrial(context, { etcd });
    const follower = await trial.follow();
    const { member } = trial;

    // With a new CA, none of the follower's three old files works any more.
    await trial.setUp.issueCertificates();
    await member.stop();
    await member.start();
    const { revision } = await trial.expectComplete(follower);

    await enableAuthentication(member);
    await member.stop();
    await member.start();
    await follower.awaitView(
      'a backup of the users',
      ({ archive }) => Number(archive.lastFull?.revision) === revision,
    );
    await trial.run('backup now', { scheduler: follower.url });
    await trial.expectRestores(await trial.writeAndArchive(follower));
  });

  test('a follower with a password logs in again after a restart and after a restore', async (context) => {
    const trial = await startTrial(context, { etcd });
    const { member, setUp } = trial;
    await enableAuthentication(member);
    await member.etcdctl('snapshot', 'save', trial.path('earlier.db'));

    writeFileSync(trial.path('password'), `${PASSWORD}\n`, { mode: 0o600 });
    const follower = await trial.follow({
      // The name in this certificate is no user, so only the password gives any rights.
      cert: setUp.flags['peer-cert-file'] ?? expect.unreachable(),
      key: setUp.flags['peer-key-file'] ?? expect.unreachable(),
      'etcd-user': 'backup',
      'etcd-password-file': trial.path('password'),
    });

    await member.stop();
    await member.start();
    await trial.expectComplete(follower);

    await member.stop();
    await member.restore(trial.path('earlier.db'));
    trial.ledger.clear();
    await member.start();
    await follower.awaitArchived(await trial.revision(), 2);
    await trial.expectRestores(await trial.writeAndArchive(follower, 2), { to: 'head' });
  });
});
