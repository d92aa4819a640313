import path from 'node:path';
import { EtcdBinaryError, readEtcdVersion } from '../../protocol/etcd-versions.ts';
import { type EtcdProgram, findEtcdProgram } from '../artifact/etcd-program.ts';

/**
 * Finds the etcd for a copy: the one that the operator names, or else one in PATH with the wanted minor version.
 * Rejects with an {@link EtcdBinaryError}.
 * @param wanted the version of the real cluster, or `null` if unknown
 */
export async function chooseEtcd(given: string | undefined, wanted: string | null): Promise<EtcdProgram> {
  const minor = readEtcdVersion(wanted)?.minor;
  if (given !== undefined || minor === undefined) return await findEtcdProgram(given ?? 'etcd');
  const folders = new Set((process.env['PATH'] ?? '').split(':').filter((folder) => path.isAbsolute(folder)));
  const tried = [...folders].map((folder) => findEtcdProgram(path.join(folder, 'etcd')).catch(() => null));
  const found = (await Promise.all(tried)).filter((program) => program !== null);
  const chosen =
    found.find(({ version }) => version === wanted) ??
    found.find(({ version }) => readEtcdVersion(version)?.minor === minor);
  if (chosen !== undefined) return chosen;
  const versions = [...new Set(found.map(({ version }) => version))].join(' and ');
  const what = versions === '' ? 'there is no etcd in PATH' : `PATH has only etcd ${versions}`;
  throw new EtcdBinaryError(
    'not-found',
    `the drill cluster needs etcd 3.${minor} like the cluster, but ${what}`,
    {
      hint: `Set --etcd-binary to etcd ${wanted}.`,
    },
  );
}
