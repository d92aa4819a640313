import { OperatorError } from '../base/errors.ts';
import { bytesText } from '../base/printable-text.ts';
import { objectKeyOf } from './kubernetes/keys.ts';
import { matchNames, parseObjectName } from './kubernetes/names.ts';
import type { UndoRequest } from './request.ts';

/** What `--except` leaves out. A text such as `app/config` may be a key or an object's name, so it stands for both. */
export class Exceptions {
  readonly #tests: ReadonlyMap<Buffer, (key: Buffer) => boolean>;
  readonly #unmatched: Set<Buffer>;

  constructor({ except }: Pick<UndoRequest, 'except'>, etcdPrefixes: readonly string[]) {
    const { texts = [], namespace = null } = except ?? {};
    this.#tests = new Map(texts.map((text) => [text, testFor(text, namespace, etcdPrefixes)]));
    this.#unmatched = new Set(texts);
  }

  get areAllMatched(): boolean {
    return this.#unmatched.size === 0;
  }

  /** Remembers which exceptions have matched. */
  has(key: Buffer): boolean {
    let isExcepted = false;
    for (const [text, matches] of this.#tests) {
      if (!matches(key)) continue;
      this.#unmatched.delete(text);
      isExcepted = true;
    }
    return isExcepted;
  }

  /** A misspelt exception would let the very key come back that was to stay away. */
  checkMatched(): void {
    if (this.areAllMatched) return;

    const texts = [...this.#unmatched].map(bytesText).join(', ');
    throw new OperatorError(`--except names none of the selected keys: ${texts}`, {
      hint: 'Write KIND/NAMESPACE/NAME, or KIND/NAME with --namespace, or a whole key. To see them all, run the undo with --dry-run --list, and without --except.',
      exitCode: 2,
    });
  }
}

function testFor(
  text: Buffer,
  namespace: string | null,
  etcdPrefixes: readonly string[],
): (key: Buffer) => boolean {
  const name = parseObjectName(String(text));
  if (name === null) return (key) => key.equals(text);

  // Only its key shows whether an object of a custom kind has a namespace.
  const isNamed = matchNames([name, { ...name, namespace: name.namespace ?? namespace }]);
  return (key) => {
    const object = objectKeyOf(key, etcdPrefixes);
    return key.equals(text) || (object !== null && isNamed(object));
  };
}
