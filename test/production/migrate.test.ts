import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { codeBlocks } from '../cli/install-page.ts';
import { skipWithout } from '../needs.ts';
import { acceptedEtcds, type EtcdBinary } from '../real-etcd/binaries.ts';
import { freePorts, until } from '../wait.ts';
import { PHASE_MS_MAX, startTrial, type Trial } from './trial.ts';

/** Runs the commands of docs/reference/older-packages.md. It also copies from old releases in ETCD_BINARIES. */

const [EXPORT_V2 = '', EXPORT_V3 = '', IMPORT = '', COUNT_MISSING = ''] = codeBlocks(
  '2. Copy the keys',
  'shell',
  'reference/older-packages.md',
);

const FILL_OLD_CLUSTER = String.raw`
  v2() { curl -fsS -X PUT "$OLD/v2/keys/$1" --data-urlencode "$2" -d "$3"; }
  v2 app/deep/text $'value=two\nlines, "é" \\ $HOME'
  v2 app/empty value=
  v2 app/lock value=held ttl=600
  v2 session dir=true ttl=600
  v2 session/owner value=me
  v2 empty-directory dir=true
  v3() { ETCDCTL_API=3 etcdctl --endpoints="$OLD" "$@"; }
  printf 'k8s\0\377\n' | v3 put /registry/binary
  head -c 1000000 /dev/zero | v3 put 'large value'
  v3 put empty ''
  v3 put /registry/events/one expires --lease="$(v3 lease grant 600 | cut -d ' ' -f 2)"
`;
const LASTING_KEYS = {
  '/app/deep/text': Buffer.from('two\nlines, "é" \\ $HOME').toString('base64'),
  '/app/empty': '',
  '/registry/binary': btoa('k8s\0\xff\n'),
  'large value': Buffer.alloc(1_000_000).toString('base64'),
  empty: '',
};

let trial: Trial;
let stopOldEtcd: (() => Promise<unknown>) | undefined;

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'etcdctl', 'setpriv', 'bash', 'curl', 'jq');
  trial = await startTrial('migrate', 1);
});
afterEach(async ({ task }) => {
  await stopOldEtcd?.();
  await trial?.end(task.result?.state === 'fail');
});

async function startOldEtcd({ path }: EtcdBinary): Promise<string> {
  const [url = '', peerUrl = ''] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const env = {
    ETCD_DATA_DIR: join(trial.directory, 'old'),
    ETCD_ENABLE_V2: 'true',
    ETCD_LISTEN_CLIENT_URLS: url,
    ETCD_ADVERTISE_CLIENT_URLS: url,
    ETCD_LISTEN_PEER_URLS: peerUrl,
  };
  const child = spawn(path, { env, stdio: 'ignore' });
  const ended = once(child, 'close');
  stopOldEtcd = async () => {
    child.kill('SIGKILL');
    await ended;
  };
  await until(
    'the old etcd',
    PHASE_MS_MAX,
    async () => (await fetch(`${url}/health`, { signal: AbortSignal.timeout(2_000) })).ok,
  );
  return url;
}

// etcd 3.6 no longer has the v2 API.
test.each(acceptedEtcds().filter(({ version }) => version.minor < 6))(
  'the commands of the guide copy every v2 and v3 key that does not expire from etcd $version.text',
  async (binary) => {
    trial.start('--framework-name', 'etcd-new', '--cluster-size', '1');
    await trial.settled('the new cluster');
    const env = { ...process.env, OLD: await startOldEtcd(binary), NEW: (await trial.startProxy()).url };
    const run = async (script: string): Promise<string> => {
      const options = { env, cwd: trial.directory, timeout: PHASE_MS_MAX, maxBuffer: 2 ** 24 };
      return (await promisify(execFile)('bash', ['-ec', script], options)).stdout.trim();
    };
    await run(FILL_OLD_CLUSTER);

    for (const [exportKeys, count] of [
      [EXPORT_V2, '2'],
      [EXPORT_V3, '3'],
    ] as const) {
      await run(exportKeys);
      expect(await run(COUNT_MISSING)).toBe(count);
      await run(IMPORT);
      expect(await run(COUNT_MISSING)).toBe('0');
    }

    const listing = await run(`etcdctl --endpoints="$NEW" get '' --prefix -w json`);
    const { kvs } = JSON.parse(listing) as { kvs: readonly { key: string; value?: string }[] };
    expect(Object.fromEntries(kvs.map(({ key, value = '' }) => [atob(key), value]))).toEqual(LASTING_KEYS);
  },
);
