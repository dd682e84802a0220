/** `quorate sql`: a SQL shell for machines without psql. It runs `-c` and `-f` in order, or else standard input. */
import fs from 'node:fs';
import process from 'node:process';
import { printable } from '../../../app/terminal/printable.ts';
import { ConfigError } from '../../../app/node/config.ts';
import type { SQL_FLAGS } from '../../cli/client-commands.ts';
import type { CommandInput } from '../../../app/flags/definition.ts';
import { UsageError } from '../../../app/flags/flag-parser.ts';
import { Connector } from '../connect/connector.ts';
import { Interruption } from '../interruption.ts';
import { psqlCommand } from './psql-command.ts';
import { ScriptError, ScriptReader, textBytes } from './script-reader.ts';
import { ScriptRunner, switchValue } from './script-runner.ts';
import { terminalLines } from './terminal-input.ts';

/** psql's exit code for a script that `ON_ERROR_STOP` has ended. */
const SCRIPT_STOPPED = 3;
const FILE_PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: 'the file does not exist',
  EACCES: 'permission denied',
  EISDIR: 'it is a directory',
};

export async function runSql(input: CommandInput<typeof SQL_FLAGS>): Promise<number> {
  const { flags, operands } = input;
  const actions = input.repeated.filter(({ name }) => name === 'command' || name === 'file');
  const stopsOnError = stopsOnErrorIn(flags.set ?? []);
  // A missing file should stop the command before the earlier files have changed anything.
  for (const file of flags.file ?? []) if (file !== '-') checkReadable(file);
  const connector = Connector.of(flags, { operands });
  const client = await connector.connect();
  const runner = new ScriptRunner(client, {
    format: {
      isUnaligned: flags['no-align'],
      omitsHeader: flags['tuples-only'],
      omitsTags: flags.quiet,
    },
    stopsOnError: stopsOnError || flags['single-transaction'],
    psql: (args) => psqlCommand(client.options, connector.name.parameters, args),
  });
  const isInteractive = actions.length === 0 && process.stdin.isTTY;
  const stdin = new ScriptReader(
    isInteractive ? terminalLines(client, runner) : textBytes(chunksOf(() => process.stdin)),
  );
  const interruption = new Interruption(client, (text, exitCode) => {
    if (!runner.isBusy || isInteractive) process.exit(exitCode);
    runner.isStopped = true;
    process.stderr.write(`${text}\n`);
  });
  const run = (name: string, value: string): Promise<void> => {
    if (name === 'command') return runner.runCommand(value, stdin);
    if (name === 'stdin') return runner.runScript({ reader: stdin, isInteractive });
    return value === '-'
      ? runner.runScript({ reader: stdin, file: value })
      : runFile(runner, value);
  };
  let isInScript = false;
  try {
    if (flags['single-transaction']) await runner.runSilently('BEGIN', stdin);
    for (const { name, value } of actions.length === 0 ? [{ name: 'stdin', value: '' }] : actions) {
      if (runner.isStopped) break;
      isInScript = name !== 'command';
      await run(name, value);
    }
    if (flags['single-transaction'] && !runner.isStopped) await runner.runSilently('COMMIT', stdin);
  } finally {
    interruption.close();
    await stdin.close();
    client.close();
  }
  if (isInteractive) return Number(runner.isStopped);
  const isScriptStopped = isInScript && runner.isStopped && runner.stopsOnError;
  return interruption.exitCode ?? (isScriptStopped ? SCRIPT_STOPPED : Number(runner.hasFailed));
}

async function runFile(runner: ScriptRunner, file: string): Promise<void> {
  const reader = new ScriptReader(textBytes(chunksOf(() => fs.createReadStream(file))));
  await runner.runScript({ reader, file }).finally(() => reader.close());
}

/** Opens the stream only when it is first read, so that an unused standard input stays untouched. */
async function* chunksOf(open: () => AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  try {
    yield* open();
  } catch (cause) {
    throw new ScriptError(`cannot read the input: ${(cause as Error).message}`);
  }
}

function checkReadable(file: string): void {
  let code: string | undefined;
  try {
    fs.accessSync(file, fs.constants.R_OK);
    if (fs.statSync(file).isDirectory()) code = 'EISDIR';
  } catch (cause) {
    code = String((cause as NodeJS.ErrnoException).code);
  }
  if (code === undefined) return;
  throw new ConfigError(`cannot read ${printable(file)}: ${FILE_PROBLEMS[code] ?? code}`);
}

function stopsOnErrorIn(assignments: readonly string[]): boolean {
  const values = assignments.map((assignment) => {
    const [, text] = /^ON_ERROR_STOP=(.*)$/.exec(assignment) ?? [];
    const value = text === undefined ? undefined : switchValue(text || 'on');
    if (value !== undefined) return value;
    throw new UsageError(
      '-v takes only ON_ERROR_STOP=on or off: for variables, use psql',
      'quorate sql',
    );
  });
  return values.at(-1) ?? false;
}
