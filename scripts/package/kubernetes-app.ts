import * as z from 'zod';
import { kubernetesFiles, kubernetesNodeFiles, optionalProgramsIn } from './kubernetes-files.ts';
import { rendererOf } from './render.ts';
import { type Downloads, EXAMPLE_DOWNLOADS } from './universe-files.ts';

type Options = Readonly<Record<string, unknown>>;

const appSchema = z.looseObject({
  id: z.string(),
  cmd: z.string(),
  user: z.string(),
  instances: z.int(),
  constraints: z.array(z.array(z.string())),
  upgradeStrategy: z.object({ minimumHealthCapacity: z.number(), maximumOverCapacity: z.number() }),
  cpus: z.number(),
  mem: z.number(),
  taskKillGracePeriodSeconds: z.int(),
  env: z.record(z.string(), z.string()),
  fetch: z.array(z.object({ uri: z.string() })),
  portDefinitions: z.array(z.object({ name: z.string(), port: z.int() })),
  healthChecks: z.tuple([z.object({ protocol: z.string(), path: z.string(), portIndex: z.int() })]),
  secrets: z.record(z.string(), z.object({ source: z.string() })),
  container: z.object({
    volumes: z.array(
      z.object({ containerPath: z.string(), secret: z.string().optional(), hostPath: z.string().optional() }),
    ),
  }),
});
export type KubernetesApp = z.infer<typeof appSchema>;

/** The downloads of packages that were built from this directory. */
export function downloadsFrom(directory: string): Downloads {
  return { ...EXAMPLE_DOWNLOADS, kubernetes: { extras: optionalProgramsIn(directory), cliSha256: '' } };
}

/** Returns the Marathon app that `dcos package install kubernetes --options` would create. */
export function renderKubernetes(options: Options, downloads: Downloads = EXAMPLE_DOWNLOADS): KubernetesApp {
  return render(kubernetesFiles(downloads), options);
}

/** Returns the Marathon app that `dcos package install kubernetes-node --options` would create. */
export function renderKubernetesNode(
  options: Options,
  downloads: Downloads = EXAMPLE_DOWNLOADS,
): KubernetesApp {
  return render(kubernetesNodeFiles(downloads), options);
}

/** Returns the Marathon app for the files of a package's folder. */
export function render(files: Readonly<Record<string, string>>, options: Options): KubernetesApp {
  const json = (name: string): Options => JSON.parse(files[name] ?? '') as Options;
  const app = rendererOf(json('config.json'), files['marathon.json.mustache'] ?? '')(
    options,
    json('resource.json'),
  );
  // Parsing would drop the fields that the schema does not list.
  appSchema.parse(app);
  return app as KubernetesApp;
}
