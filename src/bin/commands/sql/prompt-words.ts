/**
 * The words `help`, `exit` and `quit` at the interactive prompt, by the rules of psql. They are commands only between
 * statements. Inside a statement they may be names, so they stay part of it and the user gets a hint.
 */
import type { StatementSplitter } from '../../../app/client/statement-splitter.ts';

export const PROMPT_HELP = String.raw`You are using "quorate sql", a small SQL shell. End each statement with a semicolon.
Type:  \q, exit or quit   to leave, or press Ctrl-D
       \? or help         for this text
       \d NAME            to describe a table, view, index or sequence
       \d                 to list tables, views and sequences
       \dt \di \dv \ds    to list tables, indexes, views or sequences
       \dm                to list materialized views
       \l \dn \du         to list databases, schemas or roles
       Ctrl-C             to cancel a statement, or to discard an unfinished one
A list takes a pattern, as in \dt sales.order*. Add + for comments, as in \dt+.
The database name "quorate" is an alias for "postgres".
For other backslash commands, use psql. For the options, run "quorate sql --help".`;

export interface WordReply {
  /** `sql` means that the line is added to the statement. */
  readonly action: 'quit' | 'skip' | 'sql';
  readonly text?: string;
}

export function replyToWord(
  line: string,
  { pendingBytes, isQuoted }: Pick<StatementSplitter, 'pendingBytes' | 'isQuoted'>,
): WordReply {
  const word = /^\s*(help|exit|quit|\\q)\s*(?:;\s*)?$/i.exec(line)?.[1]?.toLowerCase();
  if (word === undefined || (word === '\\q' && !isQuoted)) return { action: 'sql' };
  if (pendingBytes === 0)
    return word === 'help' ? { action: 'skip', text: PROMPT_HELP } : { action: 'quit' };
  if (word === 'help')
    return { action: 'sql', text: 'Use \\? for help, or press Ctrl-C to discard the statement.' };
  return { action: 'sql', text: isQuoted ? 'Use Ctrl-D to quit.' : 'Use \\q to quit.' };
}
