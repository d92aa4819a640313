import type { MarathonApp } from '../../scripts/package/marathon-app.ts';
import { render } from '../../scripts/package/render.ts';
import { EXAMPLE_DOWNLOADS } from '../../scripts/package/universe-files.ts';

export type { MarathonApp };

/**
 * Returns the Marathon app that `dcos package install etcd --options` would create. Throws if the options are invalid.
 * To start the app outside DC/OS, set `mesos.master` and `scheduler.zk`, and add PORT0 to the app's environment.
 */
export function renderApp(options: object, settings: { readonly image?: string } = {}): MarathonApp {
  return render(options, { ...EXAMPLE_DOWNLOADS, ...settings });
}
