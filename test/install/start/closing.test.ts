import { expect, test } from 'vitest';
import { remainingRisks } from '../../../src/install/start/closing.ts';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';

function risksWith(user: string, trustedCa: string): readonly string[] {
  const argv = ['--master=http://master:5050', `--user=${user}`];
  const { options } = resolveOptions({ argv, environment: {}, file: null });
  const adoption = { cluster: 'adopted', readableKey: null, readableCas: ['readable'], uid: 0 };

  return remainingRisks({ adoption, fingerprint: 'ours', options }, [{ id: trustedCa }]);
}

test('the members of an adopted cluster are named as a risk if they run as root', () => {
  expect(risksWith('root', 'new')).toEqual([expect.stringContaining('run as root')]);
  expect(risksWith('nobody', 'new')).toEqual([]);
});

test('a CA whose key was readable is named as a risk while the cluster trusts it', () => {
  expect(risksWith('nobody', 'readable')).toEqual([expect.stringContaining('#replace-the-ca')]);
  expect(risksWith('nobody', 'new')).toEqual([]);
});
