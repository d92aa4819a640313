import { describe, expect, test } from 'vitest';
import { ArgumentsError, parseSimArguments } from './arguments.ts';
import { MUTANTS } from './mutants.ts';
import { type RunSpec, replayOf } from './report.ts';

describe('the arguments of the simulation', () => {
  test('default to 200 seeds starting at 1, with persistent volumes', () => {
    expect(parseSimArguments([])).toMatchObject({
      kind: 'many',
      from: 1,
      seeds: 200,
      storage: 'persistent',
      untilFailure: false,
    });
  });

  test('select one seed', () => {
    const args = ['--seed', '7', '--story', '--storage', 'mount', '--scenario', 'disasters'];
    const expected = {
      kind: 'one',
      seed: 7,
      scenario: 'disasters',
      storage: 'mount',
      mutant: null,
      story: true,
      trace: false,
    };
    expect(parseSimArguments(args)).toEqual(expected);
  });

  test('replay a seed with the disaster that it was given', () => {
    const spec: RunSpec = {
      seed: 7,
      scenario: 'disasters',
      disaster: 'forked-log',
      storage: 'persistent',
      mutant: null,
    };
    const args = replayOf(spec).replace('npm run sim -- ', '').split(' ');
    expect(parseSimArguments(args)).toMatchObject(spec);
  });

  test('select the search for all planted bugs, or for some', () => {
    const [first] = MUTANTS;
    const name = first?.name ?? '';
    expect(parseSimArguments(['--mutants'])).toMatchObject({ kind: 'hunt', names: [], seeds: 500 });
    expect(parseSimArguments(['--mutant', name])).toMatchObject({ names: [name], saveSeeds: false });
    expect(parseSimArguments(['--mutants', '--save-seeds'])).toMatchObject({ kind: 'hunt', saveSeeds: true });
    expect(parseSimArguments(['--seed', '1', '--mutant', name])).toMatchObject({ kind: 'one', mutant: name });
  });

  test.each([
    [['--seeds', 'abc'], "--seeds takes an integer from 1 to 10000000, not 'abc'"],
    [['--seeds', '0'], "not '0'"],
    [['--seeds', '1e3'], "not '1e3'"],
    [['--seed', ''], "--seed takes an integer from 0 to 4294967295, not ''"],
    [['--seed', '4294967296'], "not '4294967296'"],
    [['--from', '4294967295', '--seeds', '2'], '--from takes an integer from 0 to 4294967294, not'],
    [['--jobs', '65'], "--jobs takes an integer from 1 to 64, not '65'"],
    [['--storage', 'floppy'], "--storage takes persistent, sandbox or mount, not 'floppy'"],
    [['--scenario', 'flood'], "not 'flood'"],
    [['--scenario', 'restore', '--storage', 'sandbox'], '--scenario restore needs volumes'],
    [['--seed', '1', '--scenario', 'disasters', '--disaster', 'flood'], "not 'flood'"],
    [['--seed', '1', '--disaster', 'restore'], '--disaster requires --scenario disasters'],
    [['--scenario', 'disasters', '--disaster', 'restore'], '--disaster requires --seed'],
    [['--mutant', 'none'], "not 'none'"],
    [['--mutants', '--seeds', '501'], "--seeds takes an integer from 1 to 500, not '501'"],
    [['--seed', '1', '--seeds', '2'], '--seeds cannot be combined with --seed'],
    [['--story'], '--story requires --seed'],
    [['--save-seeds'], '--save-seeds requires --mutants'],
    [['--mutants', '--storage', 'mount'], '--storage cannot be combined with --mutants'],
    [['--sedes', '5'], "Unknown option '--sedes'"],
    [['12'], "Unexpected argument '12'"],
  ])('are rejected: %j', (args, message) => {
    expect(() => parseSimArguments(args)).toThrow(ArgumentsError);
    expect(() => parseSimArguments(args)).toThrow(message);
  });
});
