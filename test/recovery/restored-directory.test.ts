import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { putFull } from '../../src/backup/log/full.ts';
import { partsOf } from '../../src/backup/store/store-port.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { RECORDED_VERSIONS, recordedSnapshot } from '../backup/fixtures.ts';
import { never, sampleArchive } from '../backup/sample-log.ts';
import { runCli } from '../cli/run-cli.ts';
import { etcdBinaries } from '../real-etcd/binaries.ts';
import { clock } from '../wait.ts';
import { soon, withBareHost } from './bare-etcd.ts';

for (const binary of etcdBinaries()) {
  const versions = RECORDED_VERSIONS.filter((text) => Number(text.split('.')[1]) <= binary.version.minor);

  describe(`etcd ${binary.version.text} starts from restore --data-dir`, () => {
    test.for(versions)('of a backup of etcd %s, without etcdutl', async (etcdVersion) => {
      await withBareHost(binary, async (host) => {
        const archive = join(host.directory, 'archive');
        const place = await sampleArchive(await openDirectoryArchiveStore(archive));
        const about = { memberId: 'f', etcdVersion, revisionAtLeast: '1', reason: 'test', madeFrom: null };
        const data = partsOf(recordedSnapshot(etcdVersion));
        await putFull({ ...place, generation: 1, clock }, { data, about }, never);
        const member = await host.member('m0');
        const restored = await runCli(
          [
            ...['restore', '--archive', archive, '--data-dir', member.dataDirectory, '--raise-by', '100'],
            ...['--name', member.name, '--initial-advertise-peer-urls', member.peerUrl],
          ],
          { PATH: '' },
        );
        expect(restored.code, restored.stderr).toBe(0);
        const etcd = await host.start(member, [member]);
        expect(await etcd.client.status(soon())).toMatchObject({ revision: '115' });
        expect(await etcd.post('kv/range', { key: btoa('c') })).toMatchObject({
          kvs: [{ value: btoa('c2') }],
        });
      });
    });
  });
}
