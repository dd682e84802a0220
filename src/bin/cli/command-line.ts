/** Parses a whole command line against the definitions in commands.ts, and formats the help. */
import process from 'node:process';
import { Command } from 'commander';
import { must } from '../../../base/assert.ts';
import { ConfigError } from '../../app/node/config.ts';
import { readConfigFile } from './config-file.ts';
import { PACKAGE_VERSION } from '../../../base/version.ts';
import { QUORATE } from './commands.ts';
import type { CommandDefinition, CommandInput, Flags } from '../../app/flags/definition.ts';
import {
  UsageError,
  addFlags,
  readFlags,
  throwUsageErrors,
  unknownCommand,
  unknownOption,
} from '../../app/flags/flag-parser.ts';
import { withoutPasswords } from '../../app/client/connection-string.ts';
import { didYouMean } from '../../../base/similar-words.ts';

/** A parsed command line that has not run yet. */
export interface Invocation {
  /** The names of the command and its subcommand, such as `['node', 'list']`. */
  readonly path: readonly string[];
  readonly flags: Readonly<Record<string, unknown>>;
  readonly operands: readonly string[];
  /** Loads and runs the command, and returns the exit code. */
  run(): Promise<number>;
}

type Repeated = CommandInput<never>['repeated'];

/** Throws `UsageError` for invalid arguments, and `ConfigError` for an invalid `--config` file. */
export function parseCommandLine(argv: readonly string[], root = QUORATE): Invocation {
  const [first] = argv;
  if (first === undefined) return printing('help', helpOf(argv, root), 1);
  if (first === '--version') return printing('version', `quorate ${PACKAGE_VERSION}\n`, 0);
  const named = commandsNamedBy(argv, root);
  const nameCount = named.length;
  if (first === 'help' || first === '--help' || asksForHelp(named, argv.slice(nameCount))) {
    return printing('help', helpOf(argv, root), 0);
  }
  if (nameCount === 0) throw new UsageError(unknownFirstArgument(first), QUORATE.name);
  const command = [root, ...named].map((each) => each.name).join(' ');
  checkSubcommand(named, command, argv[nameCount]);

  const { args, places } = readConfigFile(argv.slice(nameCount));
  checkDashes(named, command, args);
  let invocation: Invocation | undefined;
  const program = build(root, [], (parser, definitions, repeated) => {
    invocation = invocationOf(parser, definitions, args, repeated);
  });
  try {
    program.parse([...argv.slice(0, nameCount), ...args], { from: 'user' });
  } catch (error) {
    const [, name = ''] = /^unknown option '--([^'=]+)/.exec((error as Error).message) ?? [];
    const place = places.get(name);
    if (place === undefined) throw error;
    // A file can only say `--name=value`, and commander calls that an unknown option if the flag takes no value.
    const problem = Object.hasOwn(flagsOf(named), name)
      ? `--${name} takes no value, so it can be used only on the command line`
      : `unknown option --${name}${didYouMean(name, Object.keys(flagsOf(named)))}`;
    throw new ConfigError(`${place}: ${problem}`);
  }
  return must(invocation);
}

/** `-h` asks for help if it comes first, unless it is followed by a host for a command that takes one. */
function asksForHelp(named: readonly CommandDefinition[], args: readonly string[]): boolean {
  if (named.length > 0 && args.includes('--help')) return true;
  const takesHost = flagsOf(withDefaultSubcommand(named))['host']?.short === 'h';
  return args[0] === '-h' && !(takesHost && /^[^-]/.test(args[1] ?? ''));
}

function withDefaultSubcommand(named: readonly CommandDefinition[]): readonly CommandDefinition[] {
  const { subcommands = [], defaultSubcommand } = named.at(-1) ?? QUORATE;
  return [...named, ...subcommands.filter(({ name }) => name === defaultSubcommand)];
}

function subcommandNames({ subcommands = [] }: CommandDefinition): readonly string[] {
  return subcommands.map(({ name }) => name);
}

function unknownFirstArgument(arg: string): string {
  if (!arg.startsWith('-'))
    return unknownCommand(arg, [...subcommandNames(QUORATE), 'help', '--version']);
  const isOfCommand = QUORATE.subcommands?.some(({ flags = {} }) =>
    Object.hasOwn(flags, arg.replace(/^--|=.*/gs, '')),
  );
  return isOfCommand === true || arg.startsWith('--config')
    ? "the command's name must come before its flags"
    : unknownOption(arg, ['version']);
}

/** Rejects a mistyped subcommand that the default subcommand would take as its argument. */
function checkSubcommand(named: readonly CommandDefinition[], command: string, word = ''): void {
  const last = must(named.at(-1));
  if (last.defaultSubcommand === undefined || !/^[a-z][a-z-]*$/i.test(word)) return;
  if (last.checksOwnSubcommand === true) return;
  throw new UsageError(unknownCommand(word, subcommandNames(last)), command);
}

/** Rejects `-data`, which commander would read as `-d ata`. */
function checkDashes(
  named: readonly CommandDefinition[],
  command: string,
  args: readonly string[],
): void {
  const names = Object.keys(flagsOf(withDefaultSubcommand(named)));
  const flags = args.slice(0, args.includes('--') ? args.indexOf('--') : args.length);
  const found = flags.find((arg) => /^-[^-]/.test(arg) && names.includes(arg.slice(1)));
  if (found !== undefined) throw new UsageError(unknownOption(found, names), command);
}

/** `definitions` leads from the program to the command that was selected. */
function invocationOf(
  parser: Command,
  definitions: readonly CommandDefinition[],
  args: readonly string[],
  repeated: Repeated,
): Invocation {
  const names = definitions.map(({ name }) => name);
  const known = flagsOf(definitions.slice(1));
  checkValuesPresent(known, args, names.join(' '));
  const flags = readFlags(parser, known, names.join(' '));
  const input = {
    flags,
    operands: parser.args,
    repeated,
    args: args.map(withoutPasswords),
  } as unknown as CommandInput<never>;
  const run = must(definitions.at(-1)?.run);
  return { path: names.slice(1), flags, operands: parser.args, run: () => run(input) };
}

function flagsOf(definitions: readonly CommandDefinition[]): Flags {
  return Object.fromEntries(definitions.flatMap((each) => Object.entries(each.flags ?? {})));
}

/** Rejects `--data --host`, where commander would take the second flag as the name of a directory. */
function checkValuesPresent(flags: Flags, args: readonly string[], command: string): void {
  const withValue = Object.entries(flags)
    .filter(([, { value }]) => value !== undefined)
    .flatMap(([name, { short }]) => [`--${name}`, ...(short === undefined ? [] : [`-${short}`])]);
  for (const [i, arg] of args.entries()) {
    if (arg === '--') return;
    if (withValue.includes(arg) && /^--?[a-z][a-z-]*(=|$)/.test(args[i + 1] ?? '')) {
      throw new UsageError(`option '${arg}' argument missing`, command);
    }
  }
}

function build(
  definition: CommandDefinition,
  parents: readonly CommandDefinition[],
  onSelected: (
    parser: Command,
    definitions: readonly CommandDefinition[],
    repeated: Repeated,
  ) => void,
): Command {
  const { name, summary, details, examples } = definition;
  const definitions = [...parents, definition];
  const parser = new Command(name)
    .summary(summary)
    .description(details === undefined ? `${summary}.` : `${summary}. ${details}`)
    .allowUnknownOption(definition.keepsUnknownFlags === true)
    .helpCommand(false)
    // `parseCommandLine` answers `--help` wherever it appears, even on a line that is otherwise invalid.
    .helpOption(false)
    .configureHelp({
      showGlobalOptions: true,
      subcommandTerm: (each) => each.name(),
      styleTitle: (title) => (title === 'Global Options:' ? 'Shared options:' : title),
    })
    .addHelpText(
      'after',
      `\nExamples:\n${examples.map((each) => `  ${(parents[0] ?? definition).name} ${each}`).join('\n')}`,
    );
  throwUsageErrors(
    parser,
    definitions.map((each) => each.name).join(' '),
    Object.keys(flagsOf(definitions.slice(1))),
    definition.usageExitCode,
  );
  for (const [syntax, text] of Object.entries(definition.operands ?? {})) {
    parser.argument(syntax, text);
  }
  addFlags(parser, definition.flags ?? {});
  // Commander's usage line omits `[options]` if all flags of a subcommand belong to its parent.
  if (definition.flags === undefined && parents.slice(1).some(({ flags }) => flags !== undefined)) {
    parser.usage(`[options] ${parser.usage()}`.trimEnd());
  }
  // The program's own flags never reach commander, so it must leave everything after the command's name alone.
  if (parents.length === 0) parser.enablePositionalOptions();
  for (const child of definition.subcommands ?? []) {
    const isDefault = child.name === definition.defaultSubcommand;
    parser.addCommand(build(child, definitions, onSelected), { isDefault });
  }
  const repeated: Repeated[number][] = [];
  for (const [flag, { isRepeatable }] of Object.entries(definition.flags ?? {})) {
    if (isRepeatable !== true) continue;
    parser.on(`option:${flag}`, (value: string) => void repeated.push({ name: flag, value }));
  }
  if (definition.run !== undefined) parser.action(() => onSelected(parser, definitions, repeated));
  return parser;
}

/** Returns the command and the subcommand that the leading arguments name. */
function commandsNamedBy(
  argv: readonly string[],
  root: CommandDefinition,
): readonly CommandDefinition[] {
  const named: CommandDefinition[] = [];
  for (const arg of argv) {
    const { subcommands } = named.at(-1) ?? root;
    const found = subcommands?.find(({ name }) => arg === name);
    if (found === undefined) break;
    named.push(found);
  }
  return named;
}

/** Returns the help of the innermost command that the arguments name, or else the list of commands. */
export function helpOf(argv: readonly string[], root = QUORATE): string {
  let parser = build(root, [], () => {});
  for (const arg of argv) {
    parser = parser.commands.find((each) => each.name() === arg) ?? parser;
  }
  let text = '';
  parser.configureOutput({ writeOut: (piece) => (text += piece) }).outputHelp();
  return text;
}

function printing(name: string, text: string, exitCode: number): Invocation {
  const run = (): Promise<number> => {
    process.stdout.write(text);
    return Promise.resolve(exitCode);
  };
  return { path: [name], flags: {}, operands: [], run };
}
