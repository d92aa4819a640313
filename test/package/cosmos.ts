import { splitKey } from '../../scripts/package/json-schema.ts';
import type { MarathonApp } from '../../scripts/package/marathon-app.ts';
import { render } from '../../scripts/package/render.ts';
import { EXAMPLE_DOWNLOADS } from '../../scripts/package/universe-files.ts';
import { resolveOptions } from '../../src/protocol/options/option-sources.ts';
import type { SchedulerOptions } from '../../src/protocol/options/options.ts';
import { merge } from '../../src/runtime/dcos/package-template.ts';

export type { MarathonApp };

/**
 * Returns the Marathon app that `dcos package install etcd --options` would create. Throws if the options are invalid.
 * To start the app outside DC/OS, set `mesos.master` and `scheduler.zk`, and add PORT0 to the app's environment.
 */
export function renderApp(options: object, settings: { readonly image?: string } = {}): MarathonApp {
  return render(options, { ...EXAMPLE_DOWNLOADS, ...settings });
}

/** Returns the options that the scheduler reads from the rendered app and from the variables that Marathon adds. */
export function schedulerOptions(
  options: object,
  added: Readonly<Record<string, string>> = {},
): SchedulerOptions {
  return resolveOptions({ argv: [], environment: { ...added, ...renderApp(options).env }, file: null })
    .options;
}

/** Converts `{ 'node.count': 5 }` to `{ node: { count: 5 } }`. */
export function nested(values: Readonly<Record<string, unknown>>): object {
  return Object.entries(values).reduce<object>((options, [key, value]) => {
    const [section, name] = splitKey(key);
    return merge(options, { [section]: { [name]: value } });
  }, {});
}
