/**
 * The error for a file that cannot be imported. Its message tells the user where the problem is, which value caused it,
 * and how to fix it.
 */
import { QuorateError } from '../../../base/errors.ts';
import { printable, quoteForMessage } from '../terminal/printable.ts';

export interface FileLocation {
  readonly line: number;
  /** Name of the column in the file. */
  readonly column?: string | undefined;
  readonly value?: string | undefined;
}

export class ImportError extends QuorateError<'import'> {
  override readonly name = 'ImportError';

  constructor(message: string, place?: FileLocation) {
    super(
      'import',
      printable(place === undefined ? message : `${describeLocation(place)}: ${message}`),
    );
  }
}

function describeLocation({ line, column, value }: FileLocation): string {
  const parts = [`line ${line}`];
  if (column !== undefined) parts.push(`column ${quoteForMessage(column)}`);
  if (value !== undefined) parts.push(`value ${quoteForMessage(value)}`);
  return parts.join(', ');
}
