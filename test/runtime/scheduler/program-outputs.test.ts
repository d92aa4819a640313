import { expect, test } from 'vitest';
import { createProgramOutputs } from '../../../src/runtime/scheduler/program-outputs.ts';
import { AS_OWNER, apiOf, FAR, gateOf, NEAR } from '../../framework/api/api-fixture.ts';
import { sampleView } from '../../framework/sample-view.ts';

const RUN = { option: '--fence-command', hostname: 'agent-1' };

test('an output is kept until the next run for the same host', () => {
  const outputs = createProgramOutputs();
  const other = { ...RUN, hostname: 'agent-2' };
  for (const run of [RUN, RUN, other]) outputs.note(run, 'no answer');
  expect(outputs.list()).toHaveLength(2);
  outputs.note(RUN, null);
  expect(outputs.list()).toEqual([{ ...other, output: 'no answer' }]);
});

test('only a caller with the token sees an output', async () => {
  const programOutputs = () => [{ ...RUN, output: 'wrong password hunter2' }];
  const sees = async (token: string | null, from: typeof FAR, headers: Record<string, string> = {}) => {
    const response = await apiOf(sampleView(), { gate: gateOf(token), programOutputs }).request(
      '/v1/view',
      { headers },
      from,
    );
    expect(response.status).toBe(200);
    return (await response.text()).includes('hunter2');
  };
  expect(await sees('right', FAR, { authorization: 'Bearer right' })).toBe(true);
  expect(await sees(null, NEAR, AS_OWNER.headers)).toBe(true);
  expect(await sees(null, NEAR)).toBe(false);
  expect(await sees('right', FAR)).toBe(false);
  expect(await sees('right', NEAR)).toBe(false);
  expect(await sees('right', FAR, { authorization: 'Bearer wrong' })).toBe(false);
  expect(await sees(null, FAR, { authorization: 'Bearer null' })).toBe(false);
  expect(await sees(null, NEAR, { ...AS_OWNER.headers, 'x-forwarded-for': '10.9.9.9' })).toBe(false);
  expect(await sees(null, NEAR, { ...AS_OWNER.headers, origin: 'http://page.example' })).toBe(false);
});
