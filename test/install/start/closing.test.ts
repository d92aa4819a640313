import { expect, test } from 'vitest';
import { remainingRisks } from '../../../src/install/start/closing.ts';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';

function risksWith(user: string): readonly string[] {
  const argv = ['--master=http://master:5050', `--user=${user}`];
  const { options } = resolveOptions({ argv, environment: {}, file: null });
  const adoption = { cluster: 'adopted', readableKey: null, uid: 0 };

  return remainingRisks({ adoption, fingerprint: 'ours', options });
}

test('the members of an adopted cluster are named as a risk if they run as root', () => {
  expect(risksWith('root')).toEqual([expect.stringContaining('run as root')]);
  expect(risksWith('nobody')).toEqual([]);
});
