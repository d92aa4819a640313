import { describe, expect, it } from 'vitest';
import { discoveryDomainOf, schedulerNamesOf, VIP_LABEL, vipOf } from '../../src/protocol/dns-names.ts';

/** Framework names, and their domains in Mesos-DNS and DC/OS. */
const NAMES = [
  ['etcd', 'etcd'],
  ['Etcd_Prod', 'etcd-prod'],
  ['/prod/k8s-a/etcd', 'prodk8s-aetcd'],
  ['/dev/team.one/etcd', 'devteam.oneetcd'],
  ['a..b', 'a.b'],
  ['-etcd-', 'etcd'],
  ['e'.repeat(70), 'e'.repeat(63)],
] as const;

describe('the domain of a framework', () => {
  it.each(NAMES)('of %s is %s', (name, domain) => {
    expect(discoveryDomainOf(name)).toBe(`${domain}.mesos`);
    expect(vipOf(name)).toBe(`client.${domain}.l4lb.thisdcos.directory:2379`);
    expect(schedulerNamesOf(name)).toContain(`api.${domain}.marathon.l4lb.thisdcos.directory`);
  });

  it('has the VIP that the label specifies', () => {
    const [name = '', port = ''] = VIP_LABEL.value.split(':');
    expect(vipOf('etcd')).toBe(`${name}.etcd.l4lb.thisdcos.directory:${port}`);
  });
});
