import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { SetupError } from '../../../src/install/setup/setup.ts';
import { carryOut } from '../../../src/install/start/carry-out.ts';
import type { Plan } from '../../../src/install/start/plan.ts';
import type { Exit, Step } from '../../../src/install/start/platform.ts';
import { createWaiter } from '../../../src/install/start/waiting.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';

const waiter = createWaiter(createVirtualClock());
let done: string[] = [];
const step = (text: string): Step => ({ text, run: async () => void done.push(text) });

beforeEach(() => {
  done = [];
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
});
afterEach(() => void vi.restoreAllMocks());

const PLAN: Plan = {
  service: {
    name: 'it',
    changes: [],
    outdated: [],
    problems: [],
    notes: [],
    prepare: [],
    restart: [],
    tidy: [step('tidy')],
    revert: [step('revert')],
  },
  reasons: [{ kind: 'stopped' }],
  steps: [step('restart')],
  mayRevert: false,
  mayRevertUnit: false,
  replacesWorking: false,
  withdraw: [],
};
const NEW = { withdraw: [step('withdraw')] };
const REFUSED = new SetupError('files-differ', 'other files', { hint: 'Copy them.' });
const exitWith = (code: number): Exit => ({ code, report: '' });
const UNLAUNCHED: Exit = { code: null, report: '', unlaunched: { missingPath: null } };

test.for<[string, Partial<Plan>, Exit | Error, readonly string[]]>([
  ['a new service is refused', NEW, REFUSED, ['withdraw']],
  ['a new service finds another cluster', NEW, exitWith(14), ['withdraw']],
  ['a new service is not launched', NEW, UNLAUNCHED, ['withdraw']],
  ['a new service waits for its master', NEW, exitWith(3), []],
  ['a new service does not serve in time', NEW, new SetupError('not-serving', 'not yet'), []],
  ['a changed service is refused', { mayRevert: true }, REFUSED, ['revert']],
  ['an unchanged service is refused', {}, REFUSED, []],
  ['a new image is not launched', { replacesWorking: true }, UNLAUNCHED, ['revert']],
  ['a new image exits', { replacesWorking: true }, exitWith(2), []],
])('start takes back what it may if %s', async ([, plan, failure, steps]) => {
  const verify = async (values: 'new' | 'former'): Promise<object> => {
    if (values === 'former') return {};
    if (failure instanceof Error) throw failure;
    return failure;
  };
  await expect(carryOut({ ...PLAN, ...plan }, verify, waiter)).rejects.toBeInstanceOf(SetupError);
  expect(done).toEqual(['restart', ...steps]);
});

test('a service that cannot be taken back is reported with both causes', async () => {
  const withdraw = [{ text: 'remove', run: () => Promise.reject(new Error('forbidden')) }];
  await expect(carryOut({ ...PLAN, withdraw }, () => Promise.reject(REFUSED), waiter)).rejects.toMatchObject({
    message: 'other files',
    hint: 'It could not be taken back: forbidden\nCopy them.',
  });
});

test.for<[string, Partial<Plan>, number, readonly string[]]>([
  ['after any exit', { mayRevertUnit: true }, 5, ['unit']],
  ['if the former values fail too', { mayRevertUnit: true, mayRevert: true }, 2, ['revert', 'unit']],
  ['only if the service has worked', {}, 5, []],
])('a changed unit is taken back %s', async ([, plan, code, steps]) => {
  const service = { ...PLAN.service, revertUnit: () => [step('unit')] };
  const verify = async (): Promise<object> => (done.includes('unit') ? {} : exitWith(code));

  await expect(carryOut({ ...PLAN, ...plan, service }, verify, waiter)).rejects.toBeInstanceOf(SetupError);
  expect(done).toEqual(['restart', ...steps]);
});
