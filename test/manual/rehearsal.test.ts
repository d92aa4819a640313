import { once } from 'node:events';
import { copyFileSync, globSync, readFileSync, statSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startSecondSite } from '../recovery/second-site.ts';
import { until } from '../wait.ts';
import { stepsByHand } from './command-blocks.ts';
import { startOperator } from './operator.ts';
import {
  awaitArchived,
  CONNECTION,
  ETCDCTL,
  expectServed,
  startCluster,
  startSite,
  withOptions,
} from './readme-cluster.ts';

/** The way to the bucket for credentials that can only read. It notes every other request. */
async function startReadingFront(port: number): Promise<{ endpoint: string; refused: string[] }> {
  const refused: string[] = [];
  const server = createServer(({ method = '', url: path, headers }, response) => {
    if (method === 'GET' || method === 'HEAD') {
      request({ host: '127.0.0.1', port, method, path, headers }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers)),
      )
        .on('error', () => response.destroy())
        .end();
      return;
    }
    refused.push(`${method} ${path}`);
    response.writeHead(403).end('<Error><Code>AccessDenied</Code></Error>');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return { endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, refused };
}

/** The files that the real scheduler neither rewrites nor appends to, with their contents. */
function settledFiles(archive: string): Map<string, string> {
  const files = globSync(`${archive}/**`).filter((file) => !/(life|watch)\.json$|\/log\//.test(file));
  return new Map(files.map((file) => [file, statSync(file).isFile() ? readFileSync(file, 'base64') : '']));
}

test.for([{ load: 'busy' }, { load: 'idle' }])(
  'a rehearsal by hand changes nothing of a cluster that is $load',
  async ({ load }, context) => {
    const site = await startSecondSite(context);
    const options = site.args.slice(1).join(' ');
    const [real] = await startCluster(context, 1, `${options} --cluster-size 1`);
    const archive = join(real.directory, 'archive');
    const keys = [archive, join(site.server.directory, 'bucket/copy')].map((one) => join(one, 'tls/keys'));
    await until('the CA in both places', PHASE_MS_MAX, () => keys.map((file) => statSync(file)));
    const writes = `sh -c 'while sleep 0.5; do ${ETCDCTL} put clock now; done'`;
    if (load === 'busy') await real.follow({ mark: 'start', commands: writes, output: 'OK…' });
    const before = settledFiles(archive);

    const other = await startOperator();
    await startSite(other, '10.1.0.1');
    for (const file of ['order-key.pem', 'archive.key', 'roles', 'admin.token', 'proxy.token'])
      copyFileSync(join(real.directory, file), join(other.directory, file));
    other.places.set('/mnt/', `${real.directory}/`);
    const front = await startReadingFront(site.server.port);
    const reading = options.replace(site.server.front.endpoint, front.endpoint);
    const [list, start, status, _recover, ...rest] = stepsByHand('The site is lost');
    if (!list || !start || !status) expect.unreachable();
    await other.follow(
      { ...list, output: '…can be restored…' },
      { ...withOptions(start, reading), output: '…still writes to…--rehearse-into…--take-over-epoch 1…' },
    );
    await other.kill('etcd-mesos scheduler');
    const rehearsal = withOptions(start, `${reading} --rehearse-into /var/lib/rehearsal`);
    await other.follow(
      { ...rehearsal, output: '…rehearsing the restore of cluster…' },
      // A rehearsal signs with a CA of its own (rule H8), so it asks for no approval of the archived one.
      { ...status, output: 'etcd is healthy: 3 of 3 voters healthy…' },
      ...rest,
    );
    await other.run('etcd-mesos tls issue bob');
    expect(await other.run('cat ca.pem')).not.toBe(await real.run('cat ca.pem'));
    await expectServed(other, ETCDCTL);
    await other.run(`${ETCDCTL} put greeting rehearsed`);
    const archived = async (place: string, value: string): Promise<boolean> =>
      (
        await other.run(
          `etcd-mesos backup get greeting --at head --values --archive ${place} --key-file archive.key`,
        )
      ).includes(value);
    await until('the rehearsal’s own backup', PHASE_MS_MAX, () =>
      archived('/var/lib/rehearsal', 'rehearsed'),
    );

    expect(front.refused).toEqual([]);
    expect(settledFiles(archive)).toEqual(before);
    await real.kill('sh -c');
    // A segment of the rehearsal would have fenced the real scheduler.
    await real.run(`${ETCDCTL} put greeting real`);
    await awaitArchived(real);
    await real.run(`etcd-mesos backup status ${CONNECTION}`);
    expect(await archived('/mnt/archive', 'real')).toBe(true);
  },
);
