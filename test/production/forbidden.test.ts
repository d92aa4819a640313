import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { votersOf } from '../e2e/etcd-on-mesos.ts';
import { skipWithout } from '../needs.ts';
import { until } from '../wait.ts';
import { PHASE_MS_MAX, SLOTS, startTrial, type Trial } from './trial.ts';

/** The master's ACLs do not allow the framework's principal to view frameworks and tasks. */

const OPERATOR = 'operator';
const PRINCIPAL = 'etcd-principal';
const SECRET = 'the-secret-of-the-framework';
const EXIT_NOT_FIRST_START = 8;
const anyone = { type: 'ANY' };
const nobody = { type: 'NONE' };

let trial: Trial;

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'setpriv');
  const operators = { values: [OPERATOR] };
  trial = await startTrial('forbidden', 3, {
    access: {
      credentials: { [OPERATOR]: 'the-secret-of-the-operator', [PRINCIPAL]: SECRET },
      acls: {
        view_frameworks: [
          { principals: operators, users: anyone },
          { principals: anyone, users: nobody },
        ],
        view_tasks: [
          { principals: operators, users: anyone },
          { principals: anyone, users: nobody },
        ],
      },
    },
  });
});
afterEach(async ({ task }) => await trial?.end(task.result?.state === 'fail'));

test('the first start fails if the master hides existing frameworks, unless --bootstrap=new is given', async () => {
  const secretFile = join(trial.directory, 'secret');
  writeFileSync(secretFile, SECRET, { mode: 0o600 });
  const access = ['--principal', PRINCIPAL, '--secret-file', secretFile];

  const withoutOption = trial.start(...access);
  const { code, stderr } = await withoutOption.ended;
  expect(code).toBe(EXIT_NOT_FIRST_START);
  expect(stderr).toContain('the master hides all frameworks named');
  expect(stderr).toContain('Allow the principal to view frameworks, tasks and roles');
  expect(stderr).toContain('--bootstrap=new');

  const withOption = trial.start(...access, '--bootstrap=new');
  await until('three members', PHASE_MS_MAX, async () => {
    const { health } = await withOption.view();
    return health.state === 'healthy' && (await votersOf(trial.record())).size === SLOTS.length;
  });
});
