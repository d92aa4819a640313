import { Hono } from 'hono';
import { describe, expect, test } from 'vitest';
import { createFullRequests } from '../../../src/archiving/full-requests.ts';
import { ArchiveError } from '../../../src/backup/errors.ts';
import type { Full } from '../../../src/backup/log/full.ts';
import type { Clock } from '../../../src/base/ports.ts';
import { mountRoutes } from '../../../src/framework/api/api-access.ts';
import { backupRoutes } from '../../../src/framework/api/api-backup.ts';
import type { ApiEnvironment } from '../../../src/framework/api/api-routes.ts';
import { backupAnswerSchema } from '../../../src/protocol/api/answers.ts';
import type { PublishedArchive } from '../../../src/protocol/api/archive-view.ts';
import { sampleArchive, sampleView } from '../sample-view.ts';
import { AS_OWNER, gateOf } from './api-fixture.ts';

const FULL: Full = {
  name: '000000000005000-00000003',
  document: {
    format: 'etcd-mesos full',
    version: 1,
    archiveId: 'a1',
    epoch: 1,
    clusterId: 'c1',
    generation: 3,
    memberId: 'm1',
    etcdVersion: '3.5.30',
    sizeBytes: 4096,
    sha256: 'ab'.repeat(32),
    revision: '70',
    revisionAtLeast: '69',
    authRevision: '1',
    startedAtMs: 5_000,
    finishedAtMs: 6_000,
    reason: 'r',
    madeFrom: null,
    lineage: null,
  },
};
const TAKEN = { outcome: 'taken', name: FULL.name, revision: '70', sizeBytes: 4096, startedAtMs: 5_000 };

/** Every sleep returns immediately, so a request does not wait for the full backup. */
const IMPATIENT: Clock = { wallMs: () => 7, monotonicMs: () => 7, sleep: () => Promise.resolve() };
const PATIENT: Clock = { ...IMPATIENT, sleep: async () => await new Promise<void>(() => undefined) };

function apiOf(
  archive: PublishedArchive | null,
  { clock = PATIENT, fullNow = (): Promise<Full> => Promise.resolve(FULL) } = {},
) {
  const reasons: string[] = [];
  const fulls = createFullRequests({
    clock,
    fullNow: async (reason) => {
      reasons.push(reason);
      return await fullNow();
    },
  });
  const app = new Hono<ApiEnvironment>();
  mountRoutes(app, backupRoutes({ view: () => sampleView({ archive }), fulls }), gateOf(null));
  const get = async (path = '/v1/backup') => await app.request(path, {}, { remoteAddress: '10.9.9.9' });
  const post = async (body = '', remoteAddress = '127.0.0.1') => {
    const headers = { ...AS_OWNER.headers, 'x-etcd-mesos-operator': 'alice@desk' };
    return await app.request('/v1/backup', { method: 'POST', headers, body }, { remoteAddress });
  };
  return { reasons, get, post };
}
const answerOf = async (response: Response) => [response.status, await response.json()];
const problem = (error: string) =>
  expect.objectContaining({ error: expect.stringContaining(error), hint: expect.any(String) });

describe('GET /v1/backup', () => {
  test('returns the archive status without authentication', async () => {
    expect(await answerOf(await apiOf(sampleArchive()).get())).toEqual([200, sampleArchive()]);
  });

  test('reports that no archive is configured', async () => {
    expect(await answerOf(await apiOf(null).get())).toEqual([404, problem('no archive is configured')]);
  });
});

describe('POST /v1/backup', () => {
  test('returns the full backup when it is complete, and stores why and by whom it was requested', async () => {
    const { post, reasons } = apiOf(sampleArchive());
    expect(await answerOf(await post('{"reason": "before the migration"}'))).toEqual([200, TAKEN]);
    expect(await answerOf(await post())).toEqual([200, TAKEN]);
    expect(reasons).toEqual([
      'before the migration (requested by alice@desk at 127.0.0.1)',
      'requested by alice@desk at 127.0.0.1',
    ]);
  });

  test('names the second backup location if only that has the backup', async () => {
    const { post } = apiOf(sampleArchive(), {
      fullNow: () => Promise.resolve({ ...FULL, onlyIn: '/mnt/copy' }),
    });
    expect(await answerOf(await post())).toEqual([200, { ...TAKEN, onlyIn: '/mnt/copy' }]);
  });

  test('returns an ID to poll if the full backup takes too long', async () => {
    let taken: (full: Full) => void = () => undefined;
    const fullNow = () =>
      new Promise<Full>((resolve) => {
        taken = resolve;
      });
    const { post, get } = apiOf(sampleArchive({ work: { what: 'reading', doneBytes: 12 } }), {
      clock: IMPATIENT,
      fullNow,
    });
    const response = await post();
    expect(response.status).toBe(202);
    const first = backupAnswerSchema.parse(await response.json());
    if (first.outcome !== 'under-way') throw new Error('it was not taken yet');
    expect(first.progress).toBe('reading: 12 B');
    const path = `/v1/backup/requests/${first.id}`;
    expect(await answerOf(await get(path))).toEqual([202, first]);
    taken(FULL);
    await Promise.resolve();
    expect(await answerOf(await get(path))).toEqual([200, TAKEN]);
    expect(await answerOf(await get('/v1/backup/requests/5-1'))).toEqual([
      404,
      problem('backup request 5-1 was not found'),
    ]);
  });

  test.for<[string, PublishedArchive | null, string]>([
    ['none is configured', null, 'no archive is configured'],
    [
      'refused',
      sampleArchive({ state: 'refused', problem: 'of web' }),
      'writes to the archive /mnt/archive are suspended: of web',
    ],
    ['away', sampleArchive({ state: 'away', problem: 'no route' }), 'is not accepting writes: no route'],
    ['not open yet', sampleArchive({ state: 'starting' }), 'is not open yet'],
  ])('is rejected if the archive is: %s', async ([, archive, error]) => {
    const { post, reasons } = apiOf(archive);
    expect(await answerOf(await post())).toEqual([409, problem(error)]);
    expect(reasons).toEqual([]);
  });

  test('reports why the full backup failed', async () => {
    const fullNow = () => Promise.reject(new ArchiveError('missing', 'no member is known'));
    const { post } = apiOf(sampleArchive(), { fullNow });
    expect(await answerOf(await post())).toEqual([
      503,
      problem('the full backup has failed: no member is known'),
    ]);
  });

  test('limits the number of pending requests', async () => {
    const fullNow = () => new Promise<Full>(() => undefined);
    const { post } = apiOf(sampleArchive(), { clock: IMPATIENT, fullNow });
    for (let request = 0; request < 4; request += 1) expect((await post()).status).toBe(202);
    expect(await answerOf(await post())).toEqual([409, problem('too many full backups are already pending')]);
  });

  test.for([
    'five',
    '{"reason": 5}',
    '{"reason": ""}',
    '{"why": "x"}',
    '[]',
    `{"reason": "${'x'.repeat(201)}"}`,
  ])('rejects the body %s', async (body) => {
    const { post, reasons } = apiOf(sampleArchive());
    expect((await post(body)).status).toBe(400);
    expect(reasons).toEqual([]);
  });

  test('needs a token from other machines', async () => {
    const { post, reasons } = apiOf(sampleArchive());
    expect((await post('', '10.9.9.9')).status).toBe(403);
    expect(reasons).toEqual([]);
  });
});
