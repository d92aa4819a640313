import { describe, expect, it } from 'vitest';
import { frameworkInfoOf } from '../../src/framework/config.ts';
import { CONFIG } from './fixtures.ts';

describe('the registered FrameworkInfo', () => {
  it('has a failover timeout in seconds, and enables checkpointing', () => {
    const info = frameworkInfoOf({ ...CONFIG.framework, failoverTimeoutMs: 90_000 }, {});
    expect(info).toMatchObject({ failover_timeout: 90, checkpoint: true });
  });

  it('has the configured role and user', () => {
    const info = frameworkInfoOf({ ...CONFIG.framework, role: 'storage', user: 'etcd' }, {});
    expect(info).toMatchObject({ roles: ['storage'], user: 'etcd' });
  });

  it('names root if the members take their own ID, so that the master applies its rules for root', () => {
    expect(frameworkInfoOf(CONFIG.framework, { firstUser: 'etcd', user: 'own' }).user).toBe('root');
  });

  it('has a host name for Mesos-DNS and a web UI URL without a trailing slash', () => {
    const info = frameworkInfoOf(
      {
        ...CONFIG.framework,
        name: '/prod/k8s-a/etcd',
        hostname: '10.0.0.9',
        webuiUrl: 'http://10.0.0.9:23400/',
      },
      {},
    );
    expect(info).toMatchObject({
      name: '/prod/k8s-a/etcd',
      hostname: '10.0.0.9',
      webui_url: 'http://10.0.0.9:23400',
    });
  });
});
