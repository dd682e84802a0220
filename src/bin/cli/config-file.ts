/**
 * `--config FILE`: reads flags from a file, one `name = value` per line, with the same names as on the command line.
 * Flags on the command line take precedence.
 */
import fs from 'node:fs';
import { ConfigError } from '../../app/node/config.ts';
import { withoutPasswords } from '../../app/client/connection-string.ts';

interface FileArguments {
  readonly args: readonly string[];
  /** Maps each flag name to its location for error messages, such as `FILE, line 3`. */
  readonly places: ReadonlyMap<string, string>;
}

const FLAG = '--config';
/** The flags that need one line for each value. */
const REPEATABLE = ['backup-key'];

/** Replaces `--config FILE` with the file's flags. They come first, so that the other arguments override them. */
export function readConfigFile(args: readonly string[]): FileArguments {
  const { file, rest } = splitOff(args);
  if (file === undefined) return { args, places: new Map() };
  const { args: first, places } = parseConfigFile(readFile(file), file);
  return { args: [...first, ...rest], places };
}

export function parseConfigFile(text: string, file: string): FileArguments {
  const args: string[] = [];
  const places = new Map<string, string>();
  for (const [i, line] of text
    .replace(/^\uFEFF/, '')
    .split(/\r\n|\n|\r/)
    .entries()) {
    const setting = line.replace(/(^|\s)#.*$/, '').trim();
    if (setting === '') continue;
    const place = `${file}, line ${i + 1}`;
    const [, name, value] = /^(?:--)?([a-z][a-z0-9-]*)\s*=\s*(.+)$/.exec(setting) ?? [];
    if (name === undefined || value === undefined) {
      throw new ConfigError(
        `${place}: "${withoutPasswords(setting)}" is not NAME = VALUE, such as sql-port = 7432`,
      );
    }
    if (places.has(name) && !REPEATABLE.includes(name))
      throw new ConfigError(`${place}: ${name} is set more than once`);
    places.set(name, place);
    args.push(`--${name}=${value}`);
  }
  return { args, places };
}

function splitOff(args: readonly string[]): { file: string | undefined; rest: readonly string[] } {
  const at = args.findIndex((arg) => arg === FLAG || arg.startsWith(`${FLAG}=`));
  const found = args[at];
  if (found === undefined) return { file: undefined, rest: args };
  const file = found === FLAG ? args[at + 1] : found.slice(FLAG.length + 1);
  if (file === undefined || file === '') throw new ConfigError(`${FLAG} takes a file`);
  return { file, rest: [...args.slice(0, at), ...args.slice(at + (found === FLAG ? 2 : 1))] };
}

function readFile(file: string): string {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch (cause) {
    throw new ConfigError(`cannot read ${file}: ${(cause as Error).message}`);
  }
}
