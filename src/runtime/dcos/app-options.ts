import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { readHint, readMessage } from '../../base/message.ts';
import { OptionsError, type ResolvedOptions, resolveOptions } from '../../protocol/options/option-sources.ts';
import { type JsonObject, renderTemplate } from './package-template.ts';
import { createPackageWording } from './package-wording.ts';

/** Reads the variables of the package's app as the scheduler would. The messages name the package's keys. */
export function readAppOptions(
  environment: Readonly<Record<string, string>>,
  template: string,
): Pick<ResolvedOptions, 'options' | 'warnings'> | { readonly problems: string } {
  const wording = createPackageWording(template);
  try {
    const { options, warnings } = resolveOptions({ argv: [], environment, file: null, wording });
    return { options, warnings };
  } catch (error) {
    if (!(error instanceof OptionsError)) throw error;

    const lines = [...error.problems.map(readMessage), readHint(error) ?? ''];
    return { problems: lines.map(wording.render).join('\n') };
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
