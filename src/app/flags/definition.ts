/**
 * The types in which commands and flags are defined. The parser, the help and the reference pages all derive from these
 * definitions. Every process loads all of them, so a definition imports its implementation only inside `run`.
 */

export interface Flag {
  /** The placeholder for the value, such as `dir` or `on|off`. A flag without one is a boolean switch. */
  readonly value?: string;
  readonly description: string;
  readonly short?: string;
  /** The value that the command receives if the flag is omitted. */
  readonly default?: string | number;
  /**
   * A default that the help shows and the parser does not apply. The command decides what an omitted flag means: a
   * node, for example, keeps the value saved in `node.json`.
   */
  readonly shownDefault?: string;
  /** Makes the value an integer within these inclusive bounds. */
  readonly range?: readonly [min: number, max: number];
  /** Collects all occurrences. Otherwise the last one wins. */
  readonly isRepeatable?: true;
  readonly isRequired?: true;
}

/** Flags by name, without the leading dashes. */
export type Flags = Readonly<Record<string, Flag>>;

type GivenValue<F> = F extends { isRepeatable: true }
  ? readonly string[]
  : F extends { range: unknown }
    ? number
    : string;

type FlagValue<F> = F extends { value: string }
  ? GivenValue<F> | (F extends { default: unknown } | { isRequired: true } ? never : undefined)
  : boolean;

/** The parsed values of a set of flags. */
export type FlagValues<F extends Flags> = { readonly [Name in keyof F]: FlagValue<F[Name]> };

export interface CommandInput<F extends Flags> {
  readonly flags: FlagValues<F>;
  /** The positional arguments. */
  readonly operands: readonly string[];
  /** The occurrences of all repeatable flags, in the order in which they were given. */
  readonly repeated: readonly { readonly name: string; readonly value: string }[];
  /** The unparsed arguments after the command's name, without passwords, for reports that show how to repeat a run. */
  readonly args: readonly string[];
}

interface CommandText {
  readonly name: string;
  /** One short line for the list of commands. */
  readonly summary: string;
  /** The sentences that follow the summary in the command's own help. */
  readonly details?: string;
  /** Descriptions of the positional arguments, by their syntax: `<required>` or `[optional]`. */
  readonly operands?: Readonly<Record<string, string>>;
  /** Command lines without the program's name. */
  readonly examples: readonly string[];
  /** Passes unknown flags on as operands instead of rejecting them. */
  readonly keepsUnknownFlags?: true;
  /** The exit code after a usage error, if it is not 1. */
  readonly usageExitCode?: number;
}

export interface CommandDefinition extends CommandText {
  /** A command's flags also apply to its subcommands, and may come before or after the subcommand's name. */
  readonly flags?: Flags;
  readonly subcommands?: readonly CommandDefinition[];
  /** The subcommand that runs if none is named. */
  readonly defaultSubcommand?: string;
  /** Set if the default subcommand takes a plain word as its argument, and so must detect mistyped subcommands. */
  readonly checksOwnSubcommand?: true;
  /** Returns the exit code. Absent if the command has subcommands. */
  readonly run?: (input: CommandInput<never>) => Promise<number>;
}

/** Defines a command without subcommands, and infers the types of its flag values. */
export function command<F extends Flags>(
  definition: CommandText & {
    readonly flags?: F;
    readonly run: (input: CommandInput<F>) => Promise<number>;
  },
): CommandDefinition {
  return definition;
}

/** Returns the flag as it is typed, such as `-c, --command <sql>`. */
export function flagSyntax(name: string, { short, value }: Flag): string {
  const names = short === undefined ? `--${name}` : `-${short}, --${name}`;
  return value === undefined ? names : `${names} <${value}>`;
}

/** Returns the flag's description, including the rules that the parser enforces. */
export function flagDescription({ description, range, isRepeatable, isRequired }: Flag): string {
  const isBounded = range !== undefined && range[1] < Number.MAX_SAFE_INTEGER;
  return [
    description,
    ...(isBounded ? [`From ${range[0]} to ${range[1]}.`] : []),
    ...(isRepeatable === true ? ['May be repeated.'] : []),
    ...(isRequired === true ? ['Required.'] : []),
  ].join(' ');
}

export function flagDefault(flag: Flag): string | undefined {
  return flag.default?.toString() ?? flag.shownDefault;
}
