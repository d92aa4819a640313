import { expect, test } from 'vitest';
import { targetOf } from '../../src/etcd/client.ts';
import { resolveOptions } from '../../src/protocol/options/option-sources.ts';

test('the ports 80 and 443 of --move-from are the ones that are dialled', () => {
  const argv = ['--master=m:5050', '--move-from=http://a:80,https://[::1]:443/,https://b:80'];
  const { moveFrom } = resolveOptions({ argv, environment: {}, file: null }).options;
  expect(moveFrom?.map(targetOf)).toEqual(['a:80', '[::1]:443', 'b:80']);
});

test('a URL without a port means etcd’s own', () => {
  expect(targetOf('https://a')).toBe('a:2379');
});
