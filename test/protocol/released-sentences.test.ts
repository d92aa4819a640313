import { expect, test } from 'vitest';
import * as released from '../../src/protocol/released-sentences.ts';

// The texts on the right are those of release 0.7. Never change one.
test.for([
  [released.WATCHING, 'watching'],
  [released.DEFRAGMENTED, 'defragment its database'],
  [released.ALREADY_REPORTED, 'Command has already been reported or completed: '],
  [released.FINAL_FULL_REASON, 'the state before restore '],
  [released.describeMovedCluster('1f'), 'the old cluster 1f was fenced'],
  [released.MOVE_REMARKS.v2Left, 'the keys of the v2 API were left behind'],
  [released.MOVE_REMARKS.v2Unread, 'the v2 API could not be read, and any keys there were left behind'],
  [released.MOVE_REMARKS.onlyVoter, 'it had only one voter'],
  [
    released.MOVE_REMARKS.continued,
    'It has the data of the cut-over, without what the old cluster has taken since',
  ],
  [
    released.describeWeakerUser(null),
    'clients without a password would lose their rights, because a proxy shows the new cluster no certificate. Use TLS, and give the proxy a token',
  ],
  [
    released.describeWeakerUser('edge'),
    'clients without a password will act as the user edge, who is missing or has fewer rights than the name in --move-from-certificate-file. Create that user with those roles in the old cluster',
  ],
  [released.quoteLastWords('exited', 'with code 1', 'panic'), 'etcd exited with code 1: panic'],
])('a released program decides by "%s"', ([present, wording]) => {
  expect(present).toBe(wording);
});

test('the facts in an earlier release’s words are recognised', () => {
  expect(released.wasKilled('etcd exited with SIGKILL: starting')).toBe(true);
  expect(released.findMovedCluster('the old cluster 1f was fenced by the alarm 7')).toBe('1f');
  expect('etcd crashed on a copy: a key'.replace(released.LAST_WORDS, '$1')).toBe('etcd crashed on a copy: ');
});

test('a record of schema 5 is read by these words', () => {
  expect(Object.fromEntries(released.SCHEMA_5_LOSSES)).toEqual({
    'etcd says that this member was removed from its cluster': 'removed',
    'the cluster does not list its member any more': 'removed',
    'the cluster that was adopted does not list it': 'removed',
    'its log lacks what its member had reported': 'cut',
    'its data differs from that of': 'differs',
  });
});
