import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { renderArchive } from '../../src/cli/backup/backup-now.ts';
import { plain } from '../../src/cli/common/colours.ts';
import { sampleArchive, sampleView } from '../framework/sample-view.ts';
import { runCli } from './run-cli.ts';

const servers: Server[] = [];
afterEach(async () => {
  for (const server of servers.splice(0)) await new Promise((resolve) => server.close(resolve));
});

type Answer = readonly [status: number, body: unknown];

/** Starts a mock scheduler that returns each path's responses in order and then repeats the last response. */
async function schedulerOf(answers: Readonly<Record<string, readonly Answer[]>>) {
  const asked: string[] = [];
  const server = createServer((request, response) => {
    if (request.url === '/v1/token-file') return void response.writeHead(404, { connection: 'close' }).end();

    const path = `${request.method} ${request.url}`;
    const before = asked.filter((one) => one.startsWith(path)).length;
    const [status, body] = answers[path]?.[before] ??
      answers[path]?.at(-1) ?? [500, { error: path, hint: '' }];
    let text = '';
    request.on('data', (piece: Buffer) => {
      text += piece.toString();
    });
    request.on('end', () => {
      asked.push(`${path} ${text}`.trim());
      response.writeHead(status, { connection: 'close' }).end(JSON.stringify(body));
    });
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, asked };
}

const TAKEN = { outcome: 'taken', name: 'f1', revision: '70', sizeBytes: 4096, startedAtMs: 5_000 };
const UNDER_WAY = { outcome: 'under-way', id: '7-1', message: 'the full backup is being taken' };

describe('backup now', () => {
  test('waits until the full backup is taken', async () => {
    const { url, asked } = await schedulerOf({
      'POST /v1/backup': [[202, UNDER_WAY]],
      'GET /v1/backup/requests/7-1': [
        [202, UNDER_WAY],
        [200, TAKEN],
      ],
    });
    const { code, stdout, stderr } = await runCli([
      'backup',
      'now',
      '--reason',
      'a move',
      '--scheduler',
      url,
    ]);
    expect([code, stdout, stderr]).toEqual([
      0,
      'full backup f1 was taken and verified: revision 70, 4.0 KiB (against checksums only)\n',
      '',
    ]);
    expect(asked).toEqual([
      'GET /v1/backup',
      'POST /v1/backup {"reason":"a move"}',
      'GET /v1/backup/requests/7-1',
      'GET /v1/backup/requests/7-1',
    ]);
  });

  test('says if only the second backup location has it', async () => {
    const { url } = await schedulerOf({ 'POST /v1/backup': [[200, { ...TAKEN, onlyIn: '/mnt/copy' }]] });
    const { code, stdout } = await runCli(['backup', 'now', '--scheduler', url]);
    expect([code, stdout]).toEqual([
      0,
      expect.stringContaining('only in the second backup location, /mnt/copy'),
    ]);
  });

  test('prints the response as JSON, and does not wait with --no-wait', async () => {
    const { url } = await schedulerOf({ 'POST /v1/backup': [[202, UNDER_WAY]] });
    const { code, stdout } = await runCli(['backup', 'now', '--no-wait', '--json', '--scheduler', url]);
    expect([code, JSON.parse(stdout)]).toEqual([0, UNDER_WAY]);
  });

  test('prints the reason if no backup is taken', async () => {
    const refusal = { error: 'no archive is configured', hint: 'Start the scheduler with --archive.' };
    const { url } = await schedulerOf({ 'POST /v1/backup': [[409, refusal]] });
    const { code, stderr } = await runCli(['backup', 'now', '--scheduler', url]);
    expect([code, stderr]).toEqual([1, expect.stringContaining('no archive is configured')]);
    expect(stderr).toContain('--archive');
  });
});

describe('backup status', () => {
  test('exits with code 1 if there are warnings', async () => {
    const gap = { code: 'archive-gap', message: 'revisions 5 to 6 are not in it' };
    const views = [sampleView({ archive: sampleArchive() }), sampleView({ warnings: [gap] })];
    const { url } = await schedulerOf({
      'GET /v1/view': views.map((view) => [200, view] as const),
      'GET /v1/backup': [[200, sampleArchive()]],
    });
    const healthy = await runCli(['backup', 'status', '--scheduler', url]);
    expect([healthy.code, healthy.stdout]).toEqual([
      0,
      expect.stringMatching(/^archive {2}\/mnt\/archive: archived up to revision /),
    ]);
    const incomplete = await runCli(['backup', 'status', '--json', '--scheduler', url]);
    expect([incomplete.code, JSON.parse(incomplete.stdout)]).toEqual([1, sampleArchive()]);
  });

  test('shows the details of the archive, and its warnings', () => {
    const warnings = [
      { code: 'zone-holds-majority', message: 'zone z1 holds 2 of 3 members' },
      { code: 'archive-gap', message: 'revisions 5 to 6 are not in it' },
    ];
    expect(renderArchive(sampleView({ archive: sampleArchive(), warnings }), plain)).toMatchInlineSnapshot(`
      "archive  /mnt/archive: archived up to revision 9007199254740993
        last full backup   001767237420000-00000002, revision 9007199254740900, 20.0 KiB, 23h47m ago, verified
        next full backup   2026-01-02T03:17:00Z
        last test restore  4d22h ago: revision 9007199254740000 verified against checksums and 12 hashes from etcd
      archive-gap: revisions 5 to 6 are not in it
      To see what to do: etcd-mesos status --warnings
      "
    `);
    expect(renderArchive(sampleView(), plain)).toBe('archive  not configured\n');
  });
});
