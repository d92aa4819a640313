import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { listParts, plainPart, readHint } from '../../base/message.ts';
import { findOption } from '../../protocol/options/option-names.ts';
import { OptionsError, type ResolvedOptions, resolveOptions } from '../../protocol/options/option-sources.ts';
import { type JsonObject, renderTemplate } from './package-template.ts';

/** Reads the variables of the package's app as the scheduler would. The messages name the package's keys. */
export function readAppOptions(
  environment: Readonly<Record<string, string>>,
  template: string,
): Pick<ResolvedOptions, 'options' | 'warnings'> | { readonly problems: string } {
  const reword = (message: string): string => withPackageKeys(message, template, environment);
  try {
    const { options, warnings } = resolveOptions({ argv: [], environment, file: null });
    return { options, warnings: warnings.map(reword) };
  } catch (error) {
    if (!(error instanceof OptionsError)) throw error;

    const hint = listParts(readHint(error) ?? '').map((part) =>
      typeof part === 'string' ? reword(part) : withPackageKeys(plainPart(part), template),
    );
    return { problems: `${reword(error.message)}\n${hint.join('')}` };
  }
}

const appSchema = z.object({ env: z.record(z.string(), z.string()) });

/** Returns `null` if the values, which include the package's defaults, do not render an app. */
export function readPackageValues(
  values: JsonObject,
  template: string,
): ReturnType<typeof readAppOptions> | null {
  const { data: app } = appSchema.safeParse(jsonOf(renderTemplate(template, values)));
  return app === undefined ? null : readAppOptions(app.env, template);
}

const NAME = /--([a-z][a-z0-9-]*)|\b[A-Z]+(?:_[A-Z0-9]+)+\b/g;

/**
 * Replaces flags and variables with the keys from which the template fills them.
 * @param environment the app's variables. A name in their values is the user's text, which a message only quotes.
 */
export function withPackageKeys(
  message: string,
  template: string,
  environment: Readonly<Record<string, string>> = {},
): string {
  const quoted = new Set(Object.values(environment).join(' ').match(NAME));
  const settings = [...template.matchAll(/^\s*"([A-Z0-9_]+)": "(.*)/gm)].map(
    ([, variable = '', value = '']) => {
      const keys = [...value.matchAll(/\{\{\{(.*?)\}\}\}/g)].map(([, key = '']) => key);
      const option = findOption('environment', variable)?.option;
      // A key comes after its old name. Only the members' image falls back to the keys of something else.
      return { variable, option, key: keys.at(option === 'artifactImage' ? 0 : -1) };
    },
  );
  return message
    .replaceAll(/ \(--\S+ is set by .*\)$|ETCD_MESOS_\w+ or /gm, '')
    .replaceAll(NAME, (name, flag: string | undefined) => {
      if (quoted.has(name)) return name;
      const found = flag === undefined ? findOption('environment', name) : findOption('flag', flag);
      if (found === null) return name;
      if (found.option === 'archive') return 'the archive';
      if (found.option === 'archiveCopy') return 'the second backup location';
      const own = settings.filter(({ option }) => option === found.option);
      return (own.find(({ variable }) => variable === name) ?? own[0])?.key ?? name;
    });
}
