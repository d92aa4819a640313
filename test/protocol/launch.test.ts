import { expect, test } from 'vitest';
import {
  clientUrlOf,
  launchSchema,
  peerUrlOf,
  securestClientUrlOf,
  supervisorUrlOf,
} from '../../src/protocol/launch.ts';
import { launch } from '../member/model-member.ts';

test.for([
  [{}, 'http://10.0.0.1'],
  [{ host: 'fd00::1' }, 'http://[fd00::1]'],
] as const)('the URLs of a launch with %j start with %s', ([changes, url]) => {
  const member = launchSchema.parse({ ...launch, ...changes });
  expect([peerUrlOf(member), clientUrlOf(member), supervisorUrlOf(member)]).toEqual([
    `${url}:2380`,
    `${url}:2379`,
    `${url}:2378`,
  ]);
});

test.for([
  ['open', 'http http http http'],
  ['clients', 'http http http https'],
  ['peers', 'https http http https'],
  ['closed', 'https https https https'],
] as const)('in the stage %s, the schemes are %s', ([stage, schemes]) => {
  const urls = [peerUrlOf, clientUrlOf, supervisorUrlOf, securestClientUrlOf].map((urlOf) =>
    urlOf({ ...launch, tls: { stage } }),
  );
  expect(urls.map((url) => url.split(':')[0]).join(' ')).toBe(schemes);
});
