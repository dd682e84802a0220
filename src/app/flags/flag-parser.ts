/** Parses the flags of one command with commander, and turns commander's errors into `UsageError`s. */
import { Command, Option } from 'commander';
import { QuorateError } from '../../../base/errors.ts';
import type { Flag, FlagValues, Flags } from './definition.ts';
import { flagDefault, flagDescription, flagSyntax } from './definition.ts';
import { withoutPasswords } from '../client/connection-string.ts';
import { didYouMean } from '../../../base/similar-words.ts';

/** An invalid command line. The message is one line that ends with a pointer to the help. */
export class UsageError extends QuorateError<'usage'> {
  override readonly name = 'UsageError';
  readonly exitCode: number;

  /** `command` is the full name, such as `quorate node list`. */
  constructor(problem: string, command: string, exitCode = 1) {
    super('usage', `${withoutPasswords(problem)}; see "${command} --help"`);
    this.exitCode = exitCode;
  }
}

/**
 * Parses flags that are known only at run time, such as the parameters of a benchmark workload. `others` names the
 * command's remaining flags, for suggestions.
 */
export function parseFlags<F extends Flags>(
  name: string,
  flags: F,
  args: readonly string[],
  others: readonly string[] = [],
): FlagValues<F> {
  const parser = new Command().helpOption(false);
  throwUsageErrors(parser, name, [...Object.keys(flags), ...others]);
  addFlags(parser, flags);
  parser.parse(args, { from: 'user' });
  return readFlags(parser, flags, name) as FlagValues<F>;
}

/** Makes commander throw a `UsageError` where it would print a message and exit. */
export function throwUsageErrors(
  parser: Command,
  name: string,
  flagNames: readonly string[],
  exitCode?: number,
): void {
  parser.showSuggestionAfterError(false).configureOutput({ writeErr: () => {} });
  parser.exitOverride(({ code, message }) => {
    const [, word = ''] = /'([^'=]*)/.exec(message) ?? [];
    const subcommands = parser.commands.map((each) => each.name());
    const flag = parser.args.find((arg) => /^--./.test(arg));
    const problems: Readonly<Record<string, string>> = {
      // Commander answers a missing subcommand with the whole help.
      'commander.help': `missing subcommand (${subcommands.join(', ')})`,
      'commander.unknownCommand': unknownCommand(word, subcommands),
      // A command that passes unknown flags on as operands finds one too many. Commander's own message ends with the
      // operands, which may include a password.
      'commander.excessArguments':
        flag === undefined ? (message.split(': ')[1] ?? '') : unknownOption(flag, flagNames),
      'commander.unknownOption': unknownOption(word, flagNames),
    };
    const problem = problems[code] ?? message.replace(/^error: /, '').replace(/\.$/, '');
    throw new UsageError(problem, name, exitCode);
  });
}

export function unknownCommand(word: string, names: readonly string[]): string {
  return `unknown command '${word}'${didYouMean(word, names)}`;
}

/** The message omits a value after `=`, which may be a password. */
export function unknownOption(arg: string, flagNames: readonly string[]): string {
  const [flag = ''] = arg.split('=');
  const flags = [...flagNames, 'help', 'config'].map((name) => `--${name}`);
  const others = flags.filter((each) => each !== flag);
  return `unknown option '${flag}'${didYouMean(flag, others)}`;
}

export function addFlags(parser: Command, flags: Flags): void {
  for (const [name, flag] of Object.entries(flags)) {
    const shown = flagDefault(flag);
    const text = flagDescription(flag) + (shown === undefined ? '' : ` (default: ${shown})`);
    const option = new Option(flagSyntax(name, flag), text);
    if (flag.isRepeatable === true) {
      option.argParser<string[] | undefined>((value, earlier = []) => [...earlier, value]);
    }
    parser.addOption(option);
  }
}

/** Returns the values that `parser` has parsed by flag name, with defaults applied and integers converted. */
export function readFlags(parser: Command, flags: Flags, command: string): Record<string, unknown> {
  const given = parser.optsWithGlobals<Record<string, unknown>>();
  return Object.fromEntries(
    Object.entries(flags).map(([name, flag]) => {
      const value = given[new Option(`--${name}`).attributeName()];
      // Commander stores `--no-align` as `align: false`.
      if (flag.value === undefined) return [name, value === !name.startsWith('no-')];
      // Commander would report this before an unknown option, which may be the same flag mistyped.
      if (value === undefined && flag.isRequired === true) {
        throw new UsageError(`required option '${flagSyntax(name, flag)}' not specified`, command);
      }
      if (typeof value !== 'string') return [name, value ?? flag.default];
      return [name, convert(name, flag, value, command)];
    }),
  );
}

function convert(name: string, { range }: Flag, text: string, command: string): string | number {
  if (range === undefined) return text;
  const [min, max] = range;
  const value = text.trim() === '' ? Number.NaN : Number(text);
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
  const bounds = max < Number.MAX_SAFE_INTEGER ? `from ${min} to ${max}` : `of at least ${min}`;
  throw new UsageError(`--${name} takes a whole number ${bounds}, not "${text}"`, command);
}
