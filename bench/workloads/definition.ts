/** The command-line definition of a workload: its name, its parameters with their bounds, and its factory. */
import { QuorateError } from '../../base/errors.ts';
import type { Flag } from '../../src/app/flags/definition.ts';
import { parseFlags } from '../../src/app/flags/flag-parser.ts';
import type { Units } from '../driver/result.ts';
import type { Measure } from '../driver/target.ts';
import type { Workload } from '../workload.ts';

/** A flag that `integer` or `choice` defines. */
interface Parameter extends Flag {
  readonly value: string;
  readonly default: number | string;
  readonly choices?: readonly string[];
}

type Parameters = Readonly<Record<string, Parameter>>;

export type Values<P extends Parameters = Parameters> = {
  readonly [K in keyof P]: P[K]['default'];
};

export interface Definition<P extends Parameters = Parameters> {
  readonly name: string;
  readonly summary: string;
  readonly parameters: P;
  make(values: Values<P>): Workload;
  /** Returns the units of one operation, if it consists of several statements or rows. */
  units?(values: Values<P>): Units | undefined;
  /** Returns a custom measurement procedure for these values, or undefined to use the standard `measure`. */
  measureBy?(values: Values<P>): Measure | undefined;
}

/** Infers the types of the values from the parameters. */
export function define<P extends Parameters>(definition: Definition<P>): Definition<P> {
  return definition;
}

/** The first choice is the default. */
export function choice(description: string, ...choices: [string, ...string[]]) {
  return { value: choices.join('|'), description, default: choices[0], choices };
}

/** Parses a workload's own flags. `others` names the command's flags, for suggestions. */
export function parseValues(
  parameters: Parameters,
  args: readonly string[],
  others?: readonly string[],
): Values {
  const values: Values = parseFlags('quorate bench run', parameters, args, others);
  for (const [name, { choices }] of Object.entries(parameters)) {
    if (choices?.includes(String(values[name])) === false)
      throw new QuorateError('config', `--${name} takes ${choices.join(' or ')}`);
  }
  return values;
}
