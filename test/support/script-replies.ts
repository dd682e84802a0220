/** What a server answers to the commands of a golden SQL script, and how the script prints that. */
import { RETRY_HINT } from '../../sql/errors/sql-error.ts';

export interface Command {
  readonly line: string;
  /** The comment lines between the previous command of the block and this one. */
  readonly comments: readonly string[];
  readonly actor: string;
  readonly verb: string;
  readonly mustFail: boolean;
  readonly showTypes: boolean;
  text: string;
  readonly data: string[];
}

/** An error or a notice. */
export interface Report {
  readonly severity: string;
  readonly sqlState: string;
  readonly message: string;
  readonly position?: number | undefined;
  readonly detail?: string | undefined;
  readonly context?: string | undefined;
  readonly hint?: string | undefined;
}

export interface ScriptResult {
  /** Each column as `name:type`, if the command prints them. */
  readonly columns: readonly string[] | undefined;
  readonly rows: readonly (readonly (string | null)[])[];
  readonly tag: string | undefined;
}

export interface Reply {
  readonly command: Command;
  /** The answer to `prepare`. */
  description?: { parameters: readonly string[]; columns: readonly string[] | undefined };
  notices: readonly Report[];
  results: readonly ScriptResult[];
  parameters: readonly (readonly [name: string, value: string])[];
  error?: Report;
}

/** All that happens between one command and the next. */
export interface Step {
  readonly command: Command;
  /** The replies to this command and to the earlier ones that it has unblocked. */
  readonly replies: readonly Reply[];
  readonly notifications: readonly string[];
  readonly isBlocked: boolean;
}

export function prefixOf(actor: string): string {
  return actor === '' ? '' : `${actor}: `;
}

export function stepLines({ command, replies, notifications, isBlocked }: Step): string[] {
  const blocked = isBlocked ? [`${prefixOf(command.actor)}blocked`] : [];
  return [...replies.flatMap(replyLines), ...notifications, ...blocked];
}

export function replyLines({
  command,
  description,
  notices,
  results,
  parameters,
  error,
}: Reply): string[] {
  const lines: string[] = [];
  if (description !== undefined) {
    const columns = description.columns?.join(', ') ?? 'none';
    lines.push(`(${description.parameters.join(', ')}) -> ${columns}`);
  }
  for (const { severity, sqlState, message } of notices)
    lines.push(`${severity} ${sqlState}: ${message}`);
  for (const result of results) lines.push(...withoutEstimates(command, resultLines(result)));
  for (const [name, value] of parameters) lines.push(`${name} = ${value}`);
  if (command.mustFail !== (error !== undefined))
    lines.push(`!! ${command.mustFail ? '' : 'not '}expected to fail: ${command.line}`);
  if (error !== undefined) lines.push(...errorLines(error));
  return lines.map((line) => prefixOf(command.actor) + line);
}

/**
 * Normalizes EXPLAIN output. Removes the blank line before `Route:`, and removes estimates unless the statement
 * specifies COSTS.
 */
function withoutEstimates({ text }: Command, all: readonly string[]): readonly string[] {
  const lines = all.filter(
    (line, i) => line !== '(empty text)' || !/^(Route|No Row Program): /.test(all[i + 1] ?? ''),
  );
  if (/\bcosts\b/i.test(text)) return lines;
  return lines.map((line) => line.replace(/ {2}\(cost=\S+ rows=\d+ width=\d+\)/, ''));
}

function resultLines({ columns, rows, tag }: ScriptResult): string[] {
  const lines = columns === undefined ? [] : [columns.join(', ')];
  for (const row of rows) lines.push(row.map((value) => value ?? 'NULL').join('|'));
  if (tag !== undefined) lines.push(tag);
  // Replace empty lines, because one would end the script's block.
  return lines
    .flatMap((line) => line.split('\n'))
    .map((line) => (line === '' ? '(empty text)' : line));
}

function errorLines(error: Report): string[] {
  const at = error.position === undefined ? '' : ` at ${error.position}`;
  const lines = [`ERROR ${error.sqlState}: ${error.message}${at}`];
  // Omit the explanation of a serialization conflict, because it depends on how rows are distributed over ranges.
  const isConflict = error.sqlState === '40001';
  if (error.detail !== undefined && !isConflict)
    lines.push(`  DETAIL: ${error.detail.replaceAll('\n', '\n    ')}`);
  if (error.context !== undefined) lines.push(`  CONTEXT: ${error.context}`);
  if (error.hint !== undefined) lines.push(`  HINT: ${isConflict ? RETRY_HINT : error.hint}`);
  return lines.flatMap((line) => line.split('\n'));
}
