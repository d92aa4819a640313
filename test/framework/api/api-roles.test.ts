import { describe, expect, test } from 'vitest';
import { type AuditEntry, createAudit } from '../../../src/framework/api/api-audit.ts';
import { type AccessPolicy, FORWARDED_BY } from '../../../src/framework/api/api-guard.ts';
import type { ApiBindings } from '../../../src/framework/api/api-routes.ts';
import { parseRolesFile, ROLES, type Role } from '../../../src/protocol/api/api-tokens.ts';
import { UNDO_PATH } from '../../../src/protocol/api/undo.ts';
import type { OperatorCommand } from '../../../src/reconcile/commands.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { sampleView } from '../sample-view.ts';
import { ACCEPTED, apiOf, FAR, gateOf, NEAR } from './api-fixture.ts';

const secretOf = (role: Role): string => `the-secret-for-${role}`;
const bearer = (role: Role) => ({ authorization: `Bearer ${secretOf(role)}` });
const WITH_ROLES = {
  configured: 'roles',
  tokens: ROLES.map((role) => ({ secret: secretOf(role), name: `${role}-user`, role })),
} as const;
const ENCRYPTED = { ...FAR, isEncrypted: true };

function apiWith(policy: Partial<AccessPolicy>) {
  const [entries, commands]: [AuditEntry[], OperatorCommand[]] = [[], []];
  const api = apiOf(sampleView(), {
    gate: gateOf('single', policy, (entry) => entries.push(entry)),
    submit: (command) => {
      commands.push(command);
      return ACCEPTED(command);
    },
  });
  const send = async (request: string, from: ApiBindings, headers: Record<string, string> = {}) => {
    const [method = '', path = ''] = request.split(' ');
    return await api.request(`http://127.0.0.1:1${path}`, { method, headers }, from);
  };
  const passes = async (...args: Parameters<typeof send>): Promise<boolean> => {
    const response = await send(...args);
    // A route's own refusal, such as that of drills that are not allowed, does not mention a token.
    return !([401, 403].includes(response.status) && /token/.test(await response.text()));
  };
  return { entries, commands, send, passes };
}

async function allRequests(): Promise<readonly string[]> {
  const { routes } = (await (await apiOf(null).request('/', {}, FAR)).json()) as {
    routes: { method: string; path: string }[];
  };
  return routes.map(({ method, path }) => `${method} ${path}`);
}

/** Every other GET is public, and every other POST needs the role `operate`. */
const LEAST_ROLE: Readonly<Record<string, Role>> = {
  'GET /v1/space': 'read',
  'GET /v1/restore': 'read',
  'GET /v1/recoveries/:id': 'read',
  'GET /v1/move-in/largest-key': 'read',
  'GET /v1/audit': 'read',
  'GET /v1/diagnostics': 'read',
  'GET /v1/backup/objects': 'destroy',
  'POST /v1/recover': 'destroy',
  'POST /v1/restore': 'destroy',
  'POST /v1/old-disks/:seat/discard': 'destroy',
  'POST /v1/move-in/cut-over': 'destroy',
  'POST /v1/move-in/continue': 'destroy',
  'POST /v1/uninstall': 'destroy',
  [`POST ${UNDO_PATH}`]: 'destroy',
  'POST /v1/tls/issue': 'destroy',
  'POST /v1/tls/readmit': 'destroy',
  'POST /v1/tls/disable': 'destroy',
  'POST /v1/tls/proxy': 'proxy',
};
const ALLOWED = {
  read: ['read', 'operate', 'destroy'],
  operate: ['operate', 'destroy'],
  destroy: ['destroy'],
  proxy: ['destroy', 'proxy'],
};

describe('roles', () => {
  test('each route admits exactly the roles that include its own', async () => {
    const { passes } = apiWith(WITH_ROLES);
    for (const request of await allRequests()) {
      if (request === 'GET /v1/trust') continue;
      const least = LEAST_ROLE[request] ?? (request.startsWith('GET') ? null : 'operate');
      const admitted: string[] = [];
      for (const role of ROLES) if (await passes(request, ENCRYPTED, bearer(role))) admitted.push(role);
      expect([request, admitted]).toEqual([request, least === null ? ROLES : ALLOWED[least]]);
      expect([request, await passes(request, NEAR)]).toEqual([request, least === null]);
    }
  });

  test('the single token has all rights', async () => {
    const { passes } = apiWith({ tls: 'required' });
    for (const request of Object.keys(LEAST_ROLE))
      expect(await passes(request, ENCRYPTED, { authorization: 'Bearer single' })).toBe(true);
  });

  test('a DC/OS login authorizes nothing, in either of its forms', async () => {
    for (const policy of [{}, WITH_ROLES, { configured: 'none', tokens: [] } as const]) {
      const { passes, commands } = apiWith(policy);
      for (const authorization of ['token=a.b.c', 'Bearer a.b.c']) {
        const headers = { authorization, 'x-real-ip': '10.1.1.1' };
        expect(await passes('POST /v1/leader/move', { ...NEAR, isEncrypted: true }, headers)).toBe(false);
      }
      expect(commands).toEqual([]);
    }
  });
});

describe('a closed cluster', () => {
  test.for(['closed', 'required', 'open', 'unknown'] as const)(
    'does not trust loopback (%s)',
    async (tls) => {
      const { passes } = apiWith({ tls });
      for (const request of [...Object.keys(LEAST_ROLE), 'POST /v1/leader/move']) {
        expect([request, await passes(request, NEAR)]).toEqual([request, false]);
        expect(await passes(request, NEAR, { authorization: 'Bearer single' })).toBe(true);
      }
    },
  );

  test('hands out neither data nor certificates over plain HTTP, even through a standby on its own host', async () => {
    const token = { authorization: 'Bearer single' };
    for (const tls of ['closed', 'required'] as const) {
      const { passes } = apiWith({ tls });
      for (const request of [
        'GET /v1/space',
        'GET /v1/backup/objects',
        'POST /v1/tls/issue',
        'POST /v1/tls/proxy',
      ]) {
        expect(await passes(request, FAR, token)).toBe(false);
        expect(await passes(request, NEAR, { ...token, [FORWARDED_BY]: 'http://127.0.0.1:2' })).toBe(false);
      }
      // While TLS is being switched off, the Admin Router already uses plain HTTP.
      expect(await passes('POST /v1/tls/disable', FAR, token)).toBe(tls === 'closed');
      expect(await passes('GET /v1/view', FAR)).toBe(true);
    }
  });

  test('accepts its generated token only from its own host', async () => {
    const generated = { token: { secret: 'made', name: 'root', role: 'destroy' }, file: '/tmp/x' } as const;
    const { passes, send } = apiWith({ tls: 'required', configured: 'none', tokens: [], generated });
    const token = { authorization: 'Bearer made' };
    expect(await passes('POST /v1/tls/issue', NEAR, token)).toBe(true);
    expect(await passes('POST /v1/tls/issue', ENCRYPTED, token)).toBe(false);
    expect(await (await send('POST /v1/tls/issue', NEAR)).text()).toContain('the token in /tmp/x');
  });
});

describe('the audit log', () => {
  test('names the token of each request and of each refusal, but holds no secret', async () => {
    const { send, entries, commands } = apiWith(WITH_ROLES);
    const claims = { 'x-etcd-mesos-operator': 'eve@host', 'x-forwarded-for': '10.1.1.1' };
    await send('POST /v1/leader/move?to=etcd-1', FAR, { ...bearer('operate'), ...claims });
    await send(`POST /v1/uninstall?token=${secretOf('destroy')}`, FAR, bearer('read'));
    await send('GET /v1/space', FAR, { authorization: 'token=the-secret-login' });
    await send('GET /v1/view', FAR);
    const address = FAR.remoteAddress;
    expect(entries).toEqual([
      {
        request: 'POST /v1/leader/move?to=etcd-1',
        status: 200,
        caller: 'operate-user',
        address,
        operator: 'eve@host',
        forwardedFor: '10.1.1.1',
      },
      { request: 'POST /v1/uninstall', status: 403, caller: 'read-user', address },
      { request: 'GET /v1/space', status: 401, caller: null, address },
    ]);
    expect(commands).toMatchObject([{ by: `operate-user (eve@host at ${address})` }]);
  });

  test('stores every change, but not so many other requests that they push the changes out', async () => {
    const clock = createVirtualClock();
    const stored: string[] = [];
    const audit = createAudit({ clock, log: silentLogger, append: async (entry) => void stored.push(entry) });
    const entryOf = (request: string): AuditEntry => ({
      request,
      status: 401,
      caller: null,
      address: null,
      forwardedFor: undefined,
      operator: undefined,
    });
    const storedOf = (kind: Parameters<typeof audit>[1], request: (count: number) => string): number => {
      for (let count = 0; count < 500; count += 1) audit(entryOf(request(count)), kind);
      return stored.splice(0).length;
    };
    expect(storedOf('stranger', (count) => `POST /${count}`)).toBe(20);
    expect(storedOf('routine', () => 'GET /v1/space')).toBe(1);
    expect(storedOf('change', () => 'POST /v1/scale')).toBe(500);
    await clock.advance(86_400_000);
    expect(storedOf('stranger', () => 'POST /1')).toBe(1);
  });
});

describe('the roles file', () => {
  const LINE = '0123456789abcdef0123 alice destroy';

  test('has comments, blank lines and any line ends', () => {
    const { tokens, problems } = parseRolesFile(
      `# ours\r\n\r\n${LINE} # until May\r0123456789abcde#0\tkube\tproxy`,
    );
    expect(problems).toEqual([]);
    expect(tokens.map(({ secret }) => secret)).toEqual(['0123456789abcdef0123', '0123456789abcde#0']);
  });

  test('grants nothing if it is cut short anywhere in a line', () => {
    for (let length = 0; length < LINE.length; length += 1)
      expect(parseRolesFile(LINE.slice(0, length)).tokens).toEqual([]);
  });

  test.for([
    ['short bob read', 'fewer than 16'],
    ['alice destroy a-secret-in-the-wrong-place', 'none of the roles'],
    ['a-secret-that-is-long,bob,read', 'three words'],
    ['a-secret-that-is-long b/ob read', 'its name'],
    ['a-secret-with-a-€-sign bob read', 'HTTP headers'],
    ['a-secret-that-is-long bob read\na-secret-that-is-long eve destroy', 'another line'],
  ] as const)('ignores only the line %j, and does not quote it', ([line, reason]) => {
    const { tokens, problems } = parseRolesFile(`${LINE}\n${line}\n`);
    expect(tokens.map(({ name }) => name)).toEqual(['alice']);
    expect(problems[0]).toMatch(new RegExp(`^line 2 .*${reason}`));
    expect(problems.join()).not.toContain('a-secret');
  });
});

test.for([
  ['alice.smith@example.com 5c1f0b7e9a3d48e2b6c47d10f8a92e35 destroy', 'looks like the token'],
  ['kubernetes-production q7Zr2LmX9aTb4VdK8sWe1HnP read', 'looks like the token'],
  ['"5c1f0b7e9a3d48e2b6c47d10f8a92e35" bob read', 'quotation marks'],
  ['correct-horse-battery-staple k8s-prod-eu1a-cp01 proxy', null],
  ['correct-horse-battery-staple kube-apiserver-prod-01 proxy', null],
  ['5c1f0b7e9a3d48e2b6c47d10f8a92e35 0b7e9a3d-48e2-b6c4-7d10-f8a92e355c1f read', null],
] as const)('the roles line %s is refused for: %s', ([line, why]) => {
  expect(parseRolesFile(line).problems).toEqual(why === null ? [] : [expect.stringContaining(why)]);
});
