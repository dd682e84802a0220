/**
 * `quorate import FILE`: loads a data file, such as a CSV file or a spreadsheet, into a table. The work is done in
 * src/app/import.
 */
import process from 'node:process';
import { DATE_ORDERS } from '../../app/import/columns/dates.ts';
import type { ImportOptions } from '../../app/import/import-file.ts';
import { importFile } from '../../app/import/import-file.ts';
import { ProgressLine } from '../../app/terminal/progress-line.ts';
import { ConfigError } from '../../app/node/config.ts';
import { Connector } from './connect/connector.ts';
import { describeError } from '../../app/terminal/error-report.ts';
import type { ImportFlags } from '../cli/client-commands.ts';

export async function runImport(file: string, values: ImportFlags): Promise<number> {
  const options: ImportOptions = {
    into: values.into,
    isDryRun: values['dry-run'],
    encoding: values.encoding,
    separator: values.separator,
    quotes: choiceOf('quotes', values.quotes, ['csv', 'none']),
    escapes: choiceOf('escapes', values.escapes, ['copy', 'none']),
    textColumns: values.text,
    sheet: values.sheet,
    header: headerOf(values.header),
    dates: choiceOf('dates', values.dates, DATE_ORDERS),
    decimal: choiceOf('decimal', values.decimal, ['.', ',']),
    hasTrailingMinus: values['trailing-minus'],
    areAllRows: values['all-rows'],
    skipsUnknown: values['skip-unknown'],
    restarts: values.restart,
  };
  const connector = Connector.of(values);
  try {
    await importFile(file, options, {
      connect: () => connector.connect(),
      print: (text) => void process.stdout.write(text),
      progress: new ProgressLine(process.stderr),
    });
    return 0;
  } catch (error) {
    if ((error as { severity?: string }).severity === undefined) throw error;
    process.stderr.write(`${describeError(error)}\n`);
    return 1;
  }
}

/** Parses `--header`: the number of the line with the column names, or 0 for `none`. */
function headerOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (text === 'none') return 0;
  if (!/^[1-9]\d*$/.test(text)) throw new ConfigError('--header takes a line number, or none');
  return Number(text);
}

function choiceOf<T extends string>(
  flag: string,
  text: string | undefined,
  choices: readonly T[],
): T | undefined {
  if (text === undefined) return undefined;
  const choice = choices.find((each) => each === text);
  if (choice === undefined) throw new ConfigError(`--${flag} takes ${choices.join(' or ')}`);
  return choice;
}
