import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type { IKeyValue } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { scaled } from '../archive/scale.ts';
import { PROGRAM } from '../built-program.ts';
import { runCli } from '../cli/run-cli.ts';
import { skipWithout } from '../needs.ts';
import { createChance } from '../sim/prng.ts';
import { scenarioEtcd } from './binaries.ts';
import { changeAtRandom, startUndoWorld } from './undo-world.ts';

const SEEDS = Array.from({ length: scaled(2) }, (_, at) => at + 1);
const content = (keys: readonly IKeyValue[]) => keys.map(({ key, value, lease }) => ({ key, value, lease }));

async function bytesOf(program: string, args: readonly string[]): Promise<string> {
  const env = { PATH: process.env['PATH'], ETCDCTL_API: '3' };
  return (await promisify(execFile)(program, args, { encoding: 'latin1', env, maxBuffer: 1e9 })).stdout;
}

const binary = scenarioEtcd();

describe(`with etcd ${binary.version.text}`, () => {
  test.for(SEEDS)(
    'seed %i: get and diff equal etcd’s answers, and undo restores only its prefix',
    async (seed) => {
      const chance = createChance(seed);
      const random = chance.stream('history');
      const world = await startUndoWorld(binary, [`--max-txn-ops=${random.pick([16, 128])}`]);
      const { etcd3 } = world;
      const { ID: lease } = await etcd3.leaseClient.leaseGrant({ TTL: 3600 });
      const writers = ['a', 'b'].map(async (name) => {
        for (let step = 0; step < 60; step += 1) {
          await changeAtRandom(etcd3, chance.stream(name), ['/in/', '/in', '/in0', '/i'], lease);
          if (name === 'a' && step === 30) await world.takeFull();
        }
      });
      await Promise.all(writers);
      const head = await world.archived();

      for (const revision of [random.integer(2, 30), random.integer(70, Number(head))].map(BigInt)) {
        const args = ['backup', 'get', '/in/', '--prefix', '--values', '--json', '--at', String(revision)];
        const { stdout } = await runCli([...args, '--archive', world.archive]);
        const expected = (await world.keys('/in/', revision)).map(
          ({ key, value, lease: id, ...numbers }) => ({
            ...numbers,
            key: key.toString('base64'),
            value: value.length === 0 ? undefined : value.toString('base64'),
            lease: id === '0' ? undefined : id,
          }),
        );
        const { kvs = [] } = JSON.parse(stdout.replace(/:(\d+)/g, ':"$1"')) as { kvs?: unknown };
        expect(kvs).toEqual(expected);

        const diff = ['backup', 'diff', String(revision), String(head), '--json', '--archive', world.archive];
        const [then, later] = [await world.keys('', revision), await world.keys('', head)].map(
          (keys) =>
            new Map(content(keys).map((entry) => [entry.key.toString('base64'), JSON.stringify(entry)])),
        );
        const differing = [...new Set([...(then?.keys() ?? []), ...(later?.keys() ?? [])])].filter(
          (key) => then?.get(key) !== later?.get(key),
        );
        const listed = JSON.parse((await runCli(diff)).stdout) as { key?: string; keyBase64?: string }[];
        expect(
          listed.map(({ key = '', keyBase64 }) => keyBase64 ?? Buffer.from(key).toString('base64')).sort(),
        ).toEqual(differing.sort());

        // Somebody else keeps writing outside the prefix.
        const from = await world.archived();
        const others = await world.keys('');
        let isUndoing = true;
        const outside = (async () => {
          while (isUndoing) await changeAtRandom(etcd3, chance.stream('outside'), ['/out/']);
        })();
        await world.undo('/in/', { to: String(revision), overwrite: true, prune: true }).finally(() => {
          isUndoing = false;
        });
        await outside;
        expect(content(await world.keys('/in/'))).toEqual(content(await world.keys('/in/', revision)));
        const isUntouched = ({ key }: IKeyValue) => !/^\/(in|out)\//.test(key.toString('latin1'));
        expect((await world.keys('')).filter(isUntouched)).toEqual(others.filter(isUntouched));
        const again = await world.undo('/in/', { to: String(revision), overwrite: true, prune: true });
        expect(again.result).toEqual({});
        await world.undo('/in/', { to: String(from), overwrite: true, prune: true });
        expect(content(await world.keys('/in/'))).toEqual(content(await world.keys('/in/', from)));
      }
    },
  );

  test('get prints what etcdctl prints, and no command sends raw bytes to a terminal', async (context) => {
    skipWithout(context, 'script');
    const { etcd3, url, archive, archived } = await startUndoWorld(binary);
    const random = createChance(1).stream('formats');
    for (let step = 0; step < 10; step += 1) await changeAtRandom(etcd3, random, ['/k']);
    await etcd3.put('/k\u001b[2J é\u202e').value('top secret\u0007');
    await archived();
    const get = ['get', '/k', '--prefix'];
    const withoutHeader = (text: string) => text.replace(/^("(MemberID|RaftTerm)" : \d+)$/gm, '');
    for (const options of [[], ['--hex'], ['--print-value-only'], ['--write-out', 'fields']]) {
      const theirs = await bytesOf(join(dirname(binary.path), 'etcdctl'), [
        '--endpoints',
        url,
        ...get,
        ...options,
      ]);
      const ours = await bytesOf(process.execPath, [
        PROGRAM,
        'backup',
        ...get,
        ...options,
        '--values',
        '--archive',
        archive,
      ]);
      expect(withoutHeader(ours)).toBe(withoutHeader(theirs));
    }
    for (const command of [get.join(' '), 'log', 'diff 2 head']) {
      const line = `${process.execPath} ${PROGRAM} backup ${command} --archive ${archive}`;
      expect(await bytesOf('sh', ['-c', line])).not.toContain('top secret');
      const shown = await bytesOf('script', ['-qec', `${line} --values 2>/dev/null`, '/dev/null']);
      expect(shown).toContain('top secret\\a');
      expect(
        Buffer.from(shown, 'latin1')
          .toString()
          .replace(/[\r\n\t]/g, ''),
      ).not.toMatch(/[\p{C}\ufffd]/u);
    }
  });

  test('by default only missing keys come back, and never over a write after the preview', async () => {
    const world = await startUndoWorld(binary);
    const { etcd3 } = world;
    const grant = async () => (await etcd3.leaseClient.leaseGrant({ TTL: 3600 })).ID;
    const [alive, ended, ending] = [await grant(), await grant(), await grant()];
    const leases: Record<string, string> = { alive, ended, ending };
    for (const name of ['same', 'gone', 'raced', 'changed', 'recreated', ...Object.keys(leases)])
      await etcd3.kv.put({
        key: Buffer.from(`/p/${name}`),
        value: Buffer.from('old'),
        lease: leases[name] ?? '0',
      });
    const to = String(await world.archived());
    for (const name of ['gone', 'raced', 'recreated', 'alive', 'ending'])
      await etcd3.delete().key(`/p/${name}`);
    await etcd3.leaseClient.leaseRevoke({ ID: ended });
    for (const name of ['changed', 'recreated', 'newer']) await etcd3.put(`/p/${name}`).value('new');

    const counts = await world.undo('/p/', { to }, async () => {
      await etcd3.put('/p/raced').value('new');
      await etcd3.leaseClient.leaseRevoke({ ID: ending });
    });
    expect(counts).toEqual({
      preview: { same: 1, bringBack: 4, changed: 1, recreated: 1, newer: 1, leaseEnded: 1 },
      result: { bringBack: 2, changedSince: 1, leaseEnded: 1 },
    });
    const now = async () =>
      (await world.keys('/p/')).map(({ key, value, lease }) => `${String(key)} ${String(value)} ${lease}`);
    expect(await now()).toEqual(
      [
        `alive old ${alive}`,
        'changed new 0',
        'gone old 0',
        'newer new 0',
        'raced new 0',
        'recreated new 0',
        'same old 0',
      ].map((line) => `/p/${line}`),
    );
    expect((await world.undo('/p/', { to, expired: true })).result).toEqual({ bringBack: 2 });
    expect(await now()).toContain('/p/ended old 0');
  });

  test('--until takes back one mistake, and a value at etcd’s size limit is reported', async () => {
    const world = await startUndoWorld(binary, ['--max-request-bytes=100000']);
    const { etcd3 } = world;
    for (const name of ['a', 'b', 'c', 'd']) await etcd3.put(`/p/${name}`).value('x'.repeat(60_000));
    await etcd3.put('/p/huge').value('x'.repeat(99_965));
    const to = String(await world.archived());
    await etcd3.delete().prefix('/p/h');
    for (const name of ['a', 'b', 'c']) await etcd3.delete().key(`/p/${name}`);
    await etcd3.put('/p/d').value('changed');
    const until = String(await world.archived());
    await etcd3.delete().key('/p/d');
    await etcd3.put('/p/c').value('later');
    expect(await world.undo('/p/', { to, until, overwrite: true, prune: true })).toEqual({
      preview: { bringBack: 3, changedLater: 2 },
      result: { bringBack: 2, tooLarge: 1 },
    });
    expect((await world.keys('/p/')).map(({ key, value }) => `${String(key)} ${value.length}`)).toEqual([
      '/p/a 60000',
      '/p/b 60000',
      '/p/c 5',
    ]);
  });
});
