/**
 * Formats a history as a readable trace for the author of the scenario: one line for each statement with its answer,
 * and one for each fault.
 */
import type { Answer, Request, TextResult } from '../connection.ts';
import { DatabaseError } from '../database-error.ts';
import type { WireValue } from '../parameters.ts';
import type { Exchange, HistoryEvent } from './history.ts';
import type { Fault } from './plan.ts';

const ROWS_MAX = 3;
const TEXT_MAX = 200;
const LINES_MAX = 200;

export function formatTrace(history: readonly HistoryEvent[]): string[] {
  const relevant = history.slice(0, history.findLastIndex((each) => !isRemedy(each)) + 1);
  const hasFaults = relevant.some(({ kind }) => kind === 'crash' || kind === 'partition');
  const nameOf = sessionNamer();
  const lines = relevant.flatMap((event, at): [who: string, what: string][] => {
    if (event.kind === 'threw') return [[event.client, `throws ${errorText(event.error)}`]];
    if (!('exchange' in event)) return [['', `-- ${faultText(event)}`]];
    const { exchange } = event;
    const who = hasFaults ? `${nameOf(exchange)} at node ${exchange.node}` : nameOf(exchange);
    const isSent = event.kind === 'sent';
    const beside = relevant[isSent ? at + 1 : at - 1];
    const isAtOnce = beside !== undefined && 'exchange' in beside && beside.exchange === exchange;
    const answer = `→ ${answerText(exchange.answer)}`;
    if (isSent) return [[who, `${requestText(exchange.request)}  ${isAtOnce ? answer : '…'}`]];
    return isAtOnce ? [] : [[who, `… ${answer}`]];
  });
  const shown = lines.slice(0, LINES_MAX);
  const width = Math.max(...shown.map(([who]) => who.length));
  const numbered = shown.map(
    ([who, what], i) => `${String(i + 1).padStart(3)}. ${who.padEnd(width)}  ${what}`,
  );
  return lines.length > LINES_MAX
    ? [...numbered, `     and ${lines.length - LINES_MAX} more`]
    : numbered;
}

/** Returns a function that names a client's sessions in order of appearance: `alice`, `alice/2` and so on. */
function sessionNamer(): (exchange: Exchange) => string {
  const seen = new Map<string, number[]>();
  return ({ client, session }) => {
    const sessions = seen.getOrInsert(client, []);
    if (!sessions.includes(session)) sessions.push(session);
    return sessions[0] === session ? client : `${client}/${sessions.indexOf(session) + 1}`;
  };
}

export function errorText(error: unknown): string {
  if (error instanceof DatabaseError) return `${error.code}: ${error.message}`;
  return error instanceof Error ? `${error.name}: ${error.message}` : String(error);
}

function isRemedy({ kind }: HistoryEvent): boolean {
  return kind === 'heal' || kind === 'restart';
}

function faultText(fault: Fault): string {
  switch (fault.kind) {
    case 'crash':
      return `node ${fault.node} crashes`;
    case 'restart':
      return `node ${fault.node} restarts`;
    case 'partition':
      return `a network partition isolates node ${fault.apart.join(' and node ')}`;
    case 'heal':
      return 'the network partition heals';
  }
}

function requestText({ text, values }: Request): string {
  const statement = cut(text.trim().replace(/\s+/g, ' '));
  return values.length === 0
    ? statement
    : `${statement} [${cut(values.map(valueText).join(', '))}]`;
}

function answerText(answer: Answer | undefined): string {
  if (answer?.error !== undefined) return `fails with ${errorText(answer.error)}`;
  const result = answer?.results.at(-1);
  if (result === undefined) return 'nothing';
  if (result.fields.length > 0) return rowsText(result);
  const count = / (\d+)$/.exec(result.tag)?.[1];
  if (count !== undefined) return `${count} ${count === '1' ? 'row' : 'rows'}`;
  return result.tag === 'ROLLBACK' ? 'rolled back' : 'ok';
}

function rowsText({ fields, rows }: TextResult): string {
  if (rows.length === 0) return 'no rows';
  const shown = rows.slice(0, ROWS_MAX).map((row) => {
    const cells = row.map((value, i) => `${fields[i]?.name ?? ''}: ${valueText(value)}`);
    return `{ ${cut(cells.join(', '))} }`;
  });
  return shown.join(', ') + (rows.length > ROWS_MAX ? ` and ${rows.length - ROWS_MAX} more` : '');
}

function valueText(value: WireValue): string {
  if (value === null) return 'NULL';
  if (typeof value !== 'string') return `\\x${value.toString('hex')}`;
  return /^-?\d+(\.\d+)?$/.test(value) ? value : `'${value.replace(/\s/g, ' ')}'`;
}

function cut(text: string): string {
  return text.length <= TEXT_MAX ? text : `${text.slice(0, TEXT_MAX)}…`;
}
