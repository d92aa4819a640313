import { test } from 'vitest';
import { type Kind, loseLeaders, updateRepeatedly } from '../../test/proxy/cluster/leader-changes.ts';

test.for<Kind>(['closed', 'open'])(
  '%s: through 50 lost leaders no request is applied twice',
  async (kind, context) => {
    await loseLeaders(context, kind, 25);
  },
);

test('10 rolling updates in a row fail no request and lose no event', async (context) => {
  await updateRepeatedly(context, 'closed', 10);
});
