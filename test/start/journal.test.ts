import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { PROGRAM } from '../built-program.ts';
import { runCli } from '../cli/run-cli.ts';
import { until } from '../wait.ts';
import { bootSystemd } from './hosts.ts';

test('the journal takes each line of a fatal message as an error', async (context) => {
  const home = mkdtempSync(join(tmpdir(), 'etcd-mesos-journal-'));
  context.onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  const host = await bootSystemd(context, home);
  const run = async (...words: readonly string[]): Promise<string> =>
    (await promisify(execFile)('env', [...host.enter(), ...words])).stdout;

  for (const [role, flag] of [
    ['scheduler', '--cluster-size=2'],
    ['proxy', '--log-levle'],
  ] as const) {
    const { stderr: message } = await runCli([role, flag]);
    expect(message.trimEnd()).toContain('\n');

    const unit = `[Service]\nExecStart=${process.execPath} ${PROGRAM} ${role} ${flag}\nSyslogIdentifier=${role}\n`;
    writeFileSync(host.pathOf(`/etc/systemd/system/${role}.service`), unit);
    await run('systemctl', 'start', role);

    const read = (priority: string): Promise<string> =>
      run('journalctl', '--quiet', '--output=cat', `--identifier=${role}`, `--priority=${priority}`);
    await until('the whole message', 60_000, async () => (await read('debug')).includes(message));
    expect(await read('err')).toBe(message);
  }
});
