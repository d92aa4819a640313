import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { readAdoptionNote } from '../../../src/install/setup/adoption-note.ts';
import { packageOptionsOf } from '../../../src/install/setup/dcos.ts';
import { marathonAppOf } from '../../../src/install/setup/marathon.ts';
import { platformOf } from '../../../src/install/setup/platform-name.ts';
import { assertComplete, readSetup } from '../../../src/install/setup/setup.ts';
import { readReceipt } from '../../../src/install/start/systemd-files.ts';
import { parseRolesFile } from '../../../src/protocol/api/api-tokens.ts';
import { OPTION_KEYS, optionSpec } from '../../../src/protocol/options/options.ts';
import { runCli } from '../../cli/run-cli.ts';
import { outputOf, PHASE_MS_MAX } from '../../production/trial.ts';
import { startProxyByName } from '../../proxy/proxy-process.ts';
import { freePorts } from '../../wait.ts';
import { isAtLeast, listSamples, unpackSample } from './sample.ts';

const readJson = (file: string): Record<string, string> => JSON.parse(readFileSync(file, 'utf8'));

/** Returns the options that the program takes from a directory, written as a user would type them. */
async function readOptions(directory: string): Promise<Readonly<Record<string, string>>> {
  const { given, files } = await readSetup(directory);
  const entries = OPTION_KEYS.filter((key) => key in given).map((key) => {
    const { name, kind } = optionSpec(key);
    return [name, files[key] ?? kind.format(given[key])];
  });
  return Object.fromEntries(entries);
}

describe.for(listSamples('installed'))('of release $release,', (name) => {
  test.for(['systemd', 'marathon', 'dcos'])(
    'the directory for %s has the options that were typed',
    async (platform, context) => {
      const sample = unpackSample(context, name);
      const directory = join(sample.directory, platform);
      const setup = await readSetup(directory);
      assertComplete(setup);
      expect(platformOf(directory)).toBe(platform);

      const options = await readOptions(directory);
      expect(options).toEqual(readJson(join(directory, 'options.json')));
      expect(options).toMatchObject(sample.witness.typed?.[platform] ?? expect.unreachable());

      const roles = JSON.stringify(parseRolesFile(readFileSync(join(directory, 'roles'), 'utf8')));
      expect(roles).toMatch(/"destroy".*"proxy"/);
    },
  );

  test('the app and the package’s options keep their values', async (context) => {
    const { directory } = unpackSample(context, name);

    const app = readJson(join(directory, 'marathon/marathon.json'));
    expect(marathonAppOf(await readSetup(join(directory, 'marathon')), app)).toMatchObject({
      id: app['id'],
      env: app['env'],
    });

    const options = readJson(join(directory, 'dcos/dcos.json'));
    expect(await packageOptionsOf(await readSetup(join(directory, 'dcos')), options)).toMatchObject(options);
  });

  test('what `start` has installed is read', async (context) => {
    const { directory, witness } = unpackSample(context, name);
    const [scheduler, proxy] = [
      join(directory, 'etc/etcd-mesos-etcd'),
      join(directory, 'etc/etcd-proxy-etcd'),
    ];
    expect(await readOptions(scheduler)).toMatchObject(witness.typed?.['systemd'] ?? expect.unreachable());

    for (const folder of [scheduler, proxy]) {
      const file = join(folder, '.start.json');
      expect(existsSync(file)).toBe(isAtLeast(name.release, '0.7'));
      expect(await readReceipt(folder)).toEqual(
        existsSync(file) ? expect.objectContaining(readJson(file)) : null,
      );
    }

    const [port] = await freePorts(1);
    const running = await startProxyByName(context, 'etcd', [
      ...[`--config=${proxy}`, `--master=127.0.0.1:${port}`],
      ...['--listen-client-urls=127.0.0.1:0', `--data-dir=${join(directory, 'data')}`],
    ]);
    expect(await running.status(), 'only the folder names a token').toHaveProperty('tls');
  });
});

test.for(listSamples('open').filter(({ release }) => isAtLeast(release, '0.10')))(
  'the directory that release $release has written for a bare scheduler names its cluster',
  async (name, context) => {
    const { directory } = unpackSample(context, name);
    const adopted = join(directory, 'adopted');
    assertComplete(await readSetup(adopted));
    expect(await readOptions(adopted)).toEqual(readJson(join(adopted, 'options.json')));

    const note = await readAdoptionNote(adopted);
    expect(note).toEqual(readJson(join(adopted, 'adopted.json')));
    expect(readFileSync(join(directory, 'state/record'), 'utf8')).toContain(`"cluster":"${note?.cluster}"`);
  },
);

test.for(listSamples('follower'))(
  'a follower’s directory of release $release leads to its archive',
  async (name, context) => {
    const { directory, witness } = unpackSample(context, name);

    const list = ['backup', 'list', '--json', `--config=${join(directory, 'state-config')}`];
    const { epochs } = JSON.parse(outputOf(await runCli(list, {}, null, PHASE_MS_MAX)));
    const witnessed = new Set(witness.moments.map(({ epoch }) => epoch));
    expect(epochs).toMatchObject([...witnessed].map((epoch) => ({ document: { epoch } })));
  },
);
