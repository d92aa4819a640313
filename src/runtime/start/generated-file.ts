import path from 'node:path';
import { OPTIONS_FILE, type Values } from '../setup/directory-options.ts';
import { jsonText } from '../setup/setup.ts';
import { changesBetween, settingsOf, shownValue } from './changes.ts';
import type { Service, Settings } from './platform.ts';
import { when, writeStep } from './steps.ts';

/** `marathon.json` and `dcos.json` are partly the operator's, and partly follow from `options.json`. */
export function inspectGenerated(
  file: string,
  {
    stored,
    lasting,
    installed,
  }: { readonly stored: Values; readonly lasting: Values; readonly installed: Settings },
): Pick<Service, 'notes' | 'tidy'> {
  const changes = changesBetween(settingsOf(stored), settingsOf(lasting));
  const edits = changes.filter(({ name, before }) => before !== undefined && before !== installed[name]);
  const source = path.join(path.dirname(file), OPTIONS_FILE);
  return {
    notes: edits.map(
      ({ name, before, after }) =>
        `${name} is ${shownValue(name, before)} in ${path.basename(file)}, and becomes ${shownValue(name, after)}. To change it, edit ${source}.`,
    ),
    tidy: when(changes.length > 0, writeStep(file, jsonText(lasting))),
  };
}
