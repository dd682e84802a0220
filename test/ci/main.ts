/**
 * Tells the scripts in `.ci` what to run, one item on each line:
 *
 *   gate GROUP                     the files of a group of the gate, for PROPERTY_SEED
 *   releases                       the commits of the releases that tests run
 *   parts [PART...]                the names of these parts of the full run, or of all
 *   programs|commands PART         what a part needs and runs
 */
import process from 'node:process';
import { must } from '../../base/assert.ts';
import { PROPERTY_SEED } from '../support/property-runs.ts';
import { COMMITS } from '../support/released-program.ts';
import { GROUPS, filesOfGate } from './gate.ts';
import type { Part } from './parts.ts';
import { PARTS } from './parts.ts';

function partNamed(name = ''): Part {
  const part = PARTS.find((each) => each.name === name);
  if (part !== undefined) return part;
  const names = PARTS.map((each) => each.name).join(', ');
  process.stderr.write(`There is no part "${name}". The parts are ${names}.\n`);
  return process.exit(2);
}

function commandsOf({ files, config, commands = [] }: Part): string[] {
  const flags = config === undefined ? [] : ['--config', config];
  return [...commands, ...(files.length > 0 ? [['run_files', ...flags, ...files].join(' ')] : [])];
}

const ANSWERS: Readonly<Record<string, (names: string[]) => readonly unknown[]>> = {
  gate: ([group = '']) => filesOfGate(must(GROUPS[group], 'unknown group'), PROPERTY_SEED),
  releases: () => Object.values(COMMITS),
  parts: (names) => (names.length > 0 ? names.map(partNamed) : PARTS).map(({ name }) => name),
  programs: ([name]) => partNamed(name).programs ?? [],
  commands: ([name]) => commandsOf(partNamed(name)),
};

const [question = '', ...names] = process.argv.slice(2);
const lines = must(ANSWERS[question], 'unknown question')(names);
process.stdout.write(`${lines.join('\n')}\n`);
